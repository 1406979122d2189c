/* Reads the partial_success of a collector's response: see otlp.h.
 *
 * The status has already said that the request was accepted, and nothing here can change that. So these are scanners
 * that pick out two fields and skip the rest, and not validators. They neither recurse nor allocate. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "actor/trace/otlp.h"
#include "base/util/bytes.h"
#include "base/util/utf8.h"

struct otlp_cursor {
    const uint8_t *data;
    size_t len, at;
};

/* Both return -1 at the end. */
static int otlp_peek(const struct otlp_cursor *c)
{
    return c->at < c->len ? c->data[c->at] : -1;
}

static int otlp_next(struct otlp_cursor *c)
{
    return c->at < c->len ? c->data[c->at++] : -1;
}

static void otlp_set_message(struct otlp_response *response, const void *text, size_t len)
{
    response->message_len = len < sizeof response->message ? len : sizeof response->message;
    bytes_put((uint8_t *)response->message, text, response->message_len);
}

/* ---- JSON ---- */

/* The beginning of a string, a number or a literal. */
struct otlp_token {
    size_t len;
    uint8_t text[OTLP_MESSAGE_BYTES];
};

static void otlp_token_add(struct otlp_token *token, const uint8_t *bytes, size_t len)
{
    if (len <= sizeof token->text - token->len)
        token->len = (size_t)(bytes_put(token->text + token->len, bytes, len) - token->text);
}

static bool otlp_token_is(const struct otlp_token *token, const char *name, const char *proto_name)
{
    const mesh_bytes text = {token->text, token->len};
    return bytes_equal_text(text, name) || bytes_equal_text(text, proto_name);
}

/* Reads what follows a backslash. A surrogate becomes the replacement character. */
static uint32_t otlp_read_escape(struct otlp_cursor *c)
{
    static const char letters[] = "bfnrt", controls[] = "\b\f\n\r\t";
    const int letter = otlp_next(c);
    const char *known = letter > 0 ? strchr(letters, letter) : NULL;
    if (letter != 'u')
        return known != NULL ? (uint32_t)controls[known - letters] : (uint32_t)letter & 0x7f;
    char digits[5] = "";
    for (size_t i = 0; i < 4 && isxdigit(otlp_peek(c)); i++)
        digits[i] = (char)otlp_next(c);
    const uint32_t character = (uint32_t)strtoul(digits, NULL, 16);
    return character >= 0xd800 && character <= 0xdfff ? 0xfffd : character;
}

static void otlp_read_token(struct otlp_cursor *c, int first, struct otlp_token *token)
{
    uint8_t bytes[4] = {(uint8_t)first};
    token->len = 0;
    if (first != '"') {
        otlp_token_add(token, bytes, 1);
        while (isalnum(otlp_peek(c)) || otlp_peek(c) == '.')
            otlp_token_add(token, &(uint8_t){(uint8_t)otlp_next(c)}, 1);
        return;
    }
    for (int byte; (byte = otlp_next(c)) >= 0 && byte != '"';) {
        bytes[0] = (uint8_t)byte;
        otlp_token_add(token, bytes, byte == '\\' ? utf8_write(otlp_read_escape(c), bytes) : 1);
    }
}

/* A count is a number or a string of digits. It saturates. */
static uint64_t otlp_count_of(const struct otlp_token *token)
{
    uint64_t count = 0;
    for (size_t i = 0; i < token->len && isdigit(token->text[i]); i++)
        count = count < UINT32_MAX ? 10 * count + (uint64_t)(token->text[i] - '0') : count;
    return count;
}

struct otlp_response otlp_read_json(mesh_bytes body)
{
    struct otlp_response response = {0};
    struct otlp_cursor c = {body.data, body.len, 0};
    struct otlp_token key = {0}, value;
    size_t depth = 0;
    bool is_partial = false; /* the container at depth 2 is partialSuccess */
    bool has_key = false;    /* a colon has followed `key` */
    for (int byte; (byte = otlp_next(&c)) >= 0;) {
        if (isspace(byte))
            continue;
        if (byte == '{' || byte == '[') {
            if (++depth == 2)
                is_partial = byte == '{' && has_key && otlp_token_is(&key, "partialSuccess", "partial_success");
        } else if (byte == '}' || byte == ']') {
            depth -= depth > 0;
        } else if (byte != ':' && byte != ',') {
            otlp_read_token(&c, byte, has_key ? &value : &key);
            const bool is_field = has_key && is_partial && depth == 2;
            if (is_field && otlp_token_is(&key, "rejectedSpans", "rejected_spans"))
                response.rejected = otlp_count_of(&value);
            else if (is_field && byte == '"' && otlp_token_is(&key, "errorMessage", "error_message"))
                otlp_set_message(&response, value.text, value.len);
        }
        has_key = byte == ':';
    }
    return response;
}

/* ---- Protocol Buffers ---- */

struct otlp_field {
    uint64_t tag;    /* the field's number, shifted by 3, and its wire type */
    uint64_t number; /* of a varint */
    struct otlp_cursor content;
};

enum { OTLP_TAG_PARTIAL = 1 << 3 | 2, OTLP_TAG_REJECTED = 1 << 3, OTLP_TAG_MESSAGE = 2 << 3 | 2 };

static bool otlp_read_varint(struct otlp_cursor *c, uint64_t *number)
{
    *number = 0;
    for (unsigned shift = 0; shift < 64 && otlp_peek(c) >= 0; shift += 7) {
        const int byte = otlp_next(c);
        *number |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return true;
    }
    return false;
}

/* Content that the body does not have in full is cut. */
static bool otlp_read_field(struct otlp_cursor *c, struct otlp_field *field)
{
    if (!otlp_read_varint(c, &field->tag))
        return false;
    const unsigned type = field->tag & 7;
    uint64_t len = type == 1 ? 8 : 4;
    if (type == 0)
        return otlp_read_varint(c, &field->number);
    if (type == 2 ? !otlp_read_varint(c, &len) : type != 1 && type != 5)
        return false;
    field->content = (struct otlp_cursor){c->data + c->at, len < c->len - c->at ? (size_t)len : c->len - c->at, 0};
    c->at += field->content.len;
    return true;
}

struct otlp_response otlp_read_protobuf(mesh_bytes body)
{
    struct otlp_response response = {0};
    struct otlp_cursor c = {body.data, body.len, 0};
    struct otlp_field outer = {0}, inner = {0};
    while (otlp_read_field(&c, &outer))
        while (outer.tag == OTLP_TAG_PARTIAL && otlp_read_field(&outer.content, &inner)) {
            if (inner.tag == OTLP_TAG_REJECTED)
                response.rejected = inner.number <= INT64_MAX ? inner.number : 0;
            else if (inner.tag == OTLP_TAG_MESSAGE)
                otlp_set_message(&response, inner.content.data, inner.content.len);
        }
    return response;
}
