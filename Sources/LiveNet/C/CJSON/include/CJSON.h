// A small C interface to simdjson's DOM parser: bytes in, typed lookups out.
//
// Nothing here throws. The whole document is validated (syntax, UTF-8, depth, size) before the
// first lookup, and stays valid until the parser is reused or destroyed. If an object has a
// duplicate key, the first one wins.
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/// A reusable parser together with its latest document.
typedef struct cjson_parser cjson_parser;

typedef enum cjson_status {
    CJSON_OK = 0,
    /// The bytes are not one JSON value.
    CJSON_MALFORMED,
    /// A string contains invalid UTF-8 or a lone surrogate.
    CJSON_BAD_UTF8,
    /// Arrays and objects are nested deeper than the parser's limit.
    CJSON_TOO_DEEP,
    /// The input exceeds the parser's size limit.
    CJSON_TOO_LARGE,
    /// A number is malformed, or fits neither a 64-bit integer nor a double.
    CJSON_BAD_NUMBER,
    CJSON_OUT_OF_MEMORY
} cjson_status;

/// The type of the value at a path.
typedef enum cjson_kind {
    CJSON_MISSING = 0,
    CJSON_NULL,
    CJSON_BOOL,
    CJSON_INTEGER,
    CJSON_FRACTION,
    CJSON_STRING,
    CJSON_ARRAY,
    CJSON_OBJECT
} cjson_kind;

/// A tagged value; `kind` determines which fields are set.
typedef struct cjson_value {
    cjson_kind kind;
    /// For CJSON_BOOL.
    bool flag;
    /// For CJSON_INTEGER: true if the value fits in `integer`.
    bool fits;
    int64_t integer;
    /// For CJSON_INTEGER and CJSON_FRACTION.
    double number;
    /// For CJSON_STRING: the unescaped UTF-8, which may contain NUL bytes.
    const uint8_t *bytes;
    size_t length;
} cjson_value;

/// A key; `bytes` need no terminator. A path is an array of at most two keys.
typedef struct cjson_key {
    const char *bytes;
    size_t length;
} cjson_key;

/// Returns NULL when out of memory.
cjson_parser *cjson_create(size_t max_bytes, size_t max_depth);
/// Accepts NULL.
void cjson_destroy(cjson_parser *parser);

/// Parses one document; a failure leaves the parser without a document, ready for the next.
cjson_status cjson_parse(cjson_parser *parser, const uint8_t *bytes, size_t length);

/// Returns the value at a path; an empty path is the root. Returns CJSON_MISSING if a key is absent
/// or its parent is not an object.
cjson_value cjson_at(const cjson_parser *parser, const cjson_key *path, size_t keys);
/// Looks up `count` members of the object at a path in one pass, and stores them in `values`. Each
/// name in `names` follows a byte with its length. Returns true if the object has an unknown or
/// repeated member.
bool cjson_members(const cjson_parser *parser, const cjson_key *path, size_t keys,
                   const uint8_t *names, size_t count, cjson_value *values);
/// Calls `visit` for each element of the array at a path until it returns false. Lookups during the
/// call are relative to the element. `visit` must not parse. Returns false if there is no array.
bool cjson_visit(cjson_parser *parser, const cjson_key *path, size_t keys, bool (*visit)(void *),
                 void *context);

#ifdef __cplusplus
}
#endif
