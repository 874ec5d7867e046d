#include <stddef.h>

// The HTML template of a run's report. The run's data replaces the line @data@.
const unsigned char *report_page(void);
size_t report_page_size(void);
