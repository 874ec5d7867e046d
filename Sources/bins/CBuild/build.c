#include "build.h"
#include "commit_text.h"

const char *build_commit(void) { return commit_text; }
const char *build_version(void) { return version_text; }
