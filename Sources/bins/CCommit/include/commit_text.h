#pragma once

/// Returned by `build_commit` in CBuild.
extern const char commit_text[];
/// Returned by `build_version` in CBuild.
extern const char version_text[];
