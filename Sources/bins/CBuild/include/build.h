// What `--version` says. The text is in a target of its own, CCommit: SwiftPM compiles a Swift module
// again when a C target that it imports has changed. With this one between them, a new commit costs
// one small C file, and the programs are linked again.
#pragma once

/// The commit that the program was built from, such as "66bd8ec3a1b2"; " with changes" follows if the
/// sources differed from it. "unknown" if the sources were not under git.
const char *build_commit(void);

/// The version that the programs and the client libraries share, from the file VERSION.
const char *build_version(void);
