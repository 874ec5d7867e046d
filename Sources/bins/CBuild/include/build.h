// The output of `--version`. The strings live in a separate target, CCommit, because SwiftPM
// recompiles a Swift module when a C target that it imports changes. With this target in between, a
// new commit only recompiles one small C file and relinks the programs.
#pragma once

/// The commit that the program was built from, such as "66bd8ec3a1b2"; " with changes" follows if the
/// sources differed from it. "unknown" if the sources were not under git.
const char *build_commit(void);

/// The version that the programs and the client libraries share, from the file VERSION.
const char *build_version(void);

/// The files of deployment/ that `parley cluster init` adapts to a cluster.
const char *template_nginx_routes(void);
const char *template_nginx_tls(void);
const char *template_alerts(void);
