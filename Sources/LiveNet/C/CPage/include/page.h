#pragma once
#include <stddef.h>

/// A file that a node serves to browsers.
typedef struct {
    const char *path;
    const unsigned char *text;
} browser_file;

size_t browser_file_count(void);
browser_file browser_file_at(size_t place);
