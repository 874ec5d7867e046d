#include "page.h"

// #embed is a C23 feature, but Clang supports it in every C mode.
#pragma clang diagnostic ignored "-Wc23-extensions"

#define BEGIN(path) {path, (const unsigned char[]){
#define END , 0}},

static const browser_file files[] = {
#include "files.h"
};

size_t browser_file_count(void) { return sizeof files / sizeof *files; }
browser_file browser_file_at(size_t place) { return files[place]; }
