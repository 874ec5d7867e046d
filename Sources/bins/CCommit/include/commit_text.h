#pragma once

/// What `build_commit` of CBuild answers.
extern const char commit_text[];
/// What `build_version` of CBuild answers.
extern const char version_text[];
