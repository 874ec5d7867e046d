// simdjson's DOM parser behind a C interface. The DOM front end validates the whole document before any
// value is used; the on-demand one does not. Every call used here returns an error code and never throws.
#include "CJSON.h"

#include <cstring>
#include <new>
#include <simdjson.h>
#include <string_view>

using namespace simdjson;

// The buffers start small and grow with the documents.
static constexpr size_t first_capacity = 4096;
// Buffers take about 15 times the document's length. After a document longer than this, they are
// freed as soon as one of at most this length follows.
static constexpr size_t kept_capacity = 64 * 1024;

struct cjson_parser {
    explicit cjson_parser(size_t max_bytes, size_t max_depth) noexcept
        : parser(max_bytes < first_capacity ? first_capacity : max_bytes), max_bytes(max_bytes),
          max_depth(max_depth) {}

    dom::parser parser;
    // The document, or the array element that is being visited.
    dom::element root;
    size_t max_bytes;
    size_t max_depth;
    bool has_document = false;
    bool is_allocated = false;
};

namespace {

cjson_status status_of(error_code error) noexcept {
    switch (error) {
    case SUCCESS:
        return CJSON_OK;
    case UTF8_ERROR:
        return CJSON_BAD_UTF8;
    case DEPTH_ERROR:
        return CJSON_TOO_DEEP;
    case CAPACITY:
        return CJSON_TOO_LARGE;
    case NUMBER_ERROR:
        return CJSON_BAD_NUMBER;
    case MEMALLOC:
        return CJSON_OUT_OF_MEMORY;
    default:
        return CJSON_MALFORMED;
    }
}

bool find(const cjson_parser *parser, const cjson_key *path, size_t keys,
          dom::element &found) noexcept {
    if (!parser->has_document) {
        return false;
    }
    dom::element at = parser->root;
    for (size_t i = 0; i < keys; i++) {
        dom::object object;
        if (at.get_object().get(object) != SUCCESS) {
            return false;
        }
        if (object.at_key(std::string_view(path[i].bytes, path[i].length)).get(at) != SUCCESS) {
            return false;
        }
    }
    found = at;
    return true;
}

// Returns `count` if the key is not among the names.
size_t index_of(std::string_view key, const uint8_t *names, size_t count) noexcept {
    for (size_t index = 0; index < count; index++, names += 1 + *names) {
        if (key == std::string_view(reinterpret_cast<const char *>(names + 1), *names)) {
            return index;
        }
    }
    return count;
}

// `value` must be zeroed.
inline void convert(dom::element element, cjson_value &value) noexcept {
    switch (element.type()) {
    case dom::element_type::ARRAY:
        value.kind = CJSON_ARRAY;
        break;
    case dom::element_type::OBJECT:
        value.kind = CJSON_OBJECT;
        break;
    case dom::element_type::INT64:
    case dom::element_type::UINT64:
        value.kind = CJSON_INTEGER;
        value.fits = element.get(value.integer) == SUCCESS;
        (void)element.get(value.number);
        break;
    case dom::element_type::DOUBLE:
        value.kind = CJSON_FRACTION;
        (void)element.get(value.number);
        break;
    case dom::element_type::STRING: {
        value.kind = CJSON_STRING;
        std::string_view text;
        (void)element.get(text);
        value.bytes = reinterpret_cast<const uint8_t *>(text.data());
        value.length = text.size();
        break;
    }
    case dom::element_type::BOOL:
        value.kind = CJSON_BOOL;
        (void)element.get(value.flag);
        break;
    case dom::element_type::NULL_VALUE:
        value.kind = CJSON_NULL;
        break;
    }
}

} // namespace

cjson_parser *cjson_create(size_t max_bytes, size_t max_depth) {
    cjson_parser *parser = new (std::nothrow) cjson_parser(max_bytes, max_depth);
    return parser;
}

void cjson_destroy(cjson_parser *parser) { delete parser; }

cjson_status cjson_parse(cjson_parser *parser, const uint8_t *bytes, size_t length) {
    parser->has_document = false;
    if (length > parser->max_bytes) {
        return CJSON_TOO_LARGE;
    }
    if (parser->parser.capacity() > kept_capacity && length <= kept_capacity) {
        parser->parser = dom::parser(parser->parser.max_capacity());
        parser->is_allocated = false;
    }
    // simdjson sets its depth limit only when it allocates, so growth goes through here.
    if (!parser->is_allocated || parser->parser.capacity() < length) {
        size_t capacity = length < first_capacity ? first_capacity : length;
        error_code error = parser->parser.allocate(capacity, parser->max_depth);
        if (error != SUCCESS) {
            return status_of(error);
        }
        parser->is_allocated = true;
    }
    error_code error = parser->parser.parse(bytes, length, true).get(parser->root);
    parser->has_document = error == SUCCESS;
    return status_of(error);
}

cjson_value cjson_at(const cjson_parser *parser, const cjson_key *path, size_t keys) {
    cjson_value value = {};
    dom::element element;
    if (find(parser, path, keys, element)) {
        convert(element, value);
    }
    return value;
}

bool cjson_members(const cjson_parser *parser, const cjson_key *path, size_t keys,
                   const uint8_t *names, size_t count, cjson_value *values) {
    std::memset(values, 0, count * sizeof *values);
    dom::element element;
    dom::object object;
    if (!find(parser, path, keys, element) || element.get(object) != SUCCESS) {
        return false;
    }
    bool has_others = false;
    for (dom::key_value_pair member : object) {
        size_t index = index_of(member.key, names, count);
        if (index < count && values[index].kind == CJSON_MISSING) {
            convert(member.value, values[index]);
        } else {
            has_others = true;
        }
    }
    return has_others;
}

bool cjson_visit(cjson_parser *parser, const cjson_key *path, size_t keys, bool (*visit)(void *),
                 void *context) {
    dom::element element;
    dom::array array;
    if (!find(parser, path, keys, element) || element.get(array) != SUCCESS) {
        return false;
    }
    dom::element outer = parser->root;
    for (dom::element member : array) {
        parser->root = member;
        if (!visit(context)) {
            break;
        }
    }
    parser->root = outer;
    return true;
}
