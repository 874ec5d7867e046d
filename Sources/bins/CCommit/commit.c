#include "commit_text.h"
#include "commit.h"  // written by scripts/write-commit before each build

const char commit_text[] = COMMIT;
const char version_text[] = VERSION;
