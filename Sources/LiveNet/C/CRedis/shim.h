// hiredis. Only its reply parser and command formatter are used, not its connections.
#pragma once
#include <hiredis/hiredis.h>
