#include "report.h"

// #embed is a C23 feature, but Clang supports it in every C mode.
#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char page[] = {
#embed "report.html"
};

const unsigned char *report_page(void) { return page; }
size_t report_page_size(void) { return sizeof page; }
