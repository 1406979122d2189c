/* Parser and formatter of the W3C Trace Context header "traceparent". Its fields have fixed offsets:
 *
 *    0         3                      36                    53    55
 *    version - trace id (32 digits) - span id (16 digits) - flags
 *
 * Version 00 ends there, later versions may continue after another dash, and ff is invalid. */
#include <string.h>

#include "base/term/traceparent.h"
#include "base/util/quote.h"
#include "base/web/web_text.h"

enum { TRACEPARENT_TRACE_AT = 3, TRACEPARENT_SPAN_AT = 36, TRACEPARENT_FLAGS_AT = 53, TRACEPARENT_END = 55 };

static bool traceparent_has_ids(const mesh_trace *t)
{
    return traceparent_is_id(t->trace_id, sizeof t->trace_id) && traceparent_is_id(t->span_id, sizeof t->span_id);
}

/* Returns the value of a lowercase hexadecimal digit, or -1. */
static int traceparent_digit(char c)
{
    return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Decodes len bytes of hexadecimal at offset `at`. A dash or the end of the text must follow. */
static bool traceparent_read_field(mesh_bytes text, size_t at, uint8_t *out, size_t len)
{
    const char *chars = text.data;
    const size_t end = at + 2 * len;
    if (end > text.len || (end < text.len && chars[end] != '-'))
        return false;
    for (size_t i = 0; i < len; i++) {
        const int high = traceparent_digit(chars[at + 2 * i]), low = traceparent_digit(chars[at + 2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        out[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

int mesh_trace_parse(mesh_bytes traceparent, mesh_trace *trace)
{
    mesh_trace t;
    uint8_t version;
    if (traceparent.data == NULL || trace == NULL)
        return MESH_EINVAL;
    const mesh_bytes text = web_text_trim(traceparent);
    if (!traceparent_read_field(text, 0, &version, 1) ||
        !traceparent_read_field(text, TRACEPARENT_TRACE_AT, t.trace_id, sizeof t.trace_id) ||
        !traceparent_read_field(text, TRACEPARENT_SPAN_AT, t.span_id, sizeof t.span_id) ||
        !traceparent_read_field(text, TRACEPARENT_FLAGS_AT, &t.flags, 1))
        return MESH_EINVAL;
    if (version == 0xff || (version == 0 && text.len != TRACEPARENT_END) || !traceparent_has_ids(&t))
        return MESH_EINVAL;
    if (version != 0)
        t.flags &= MESH_TRACE_SAMPLED;
    *trace = t;
    return MESH_OK;
}

int mesh_trace_format(const mesh_trace *trace, char traceparent[MESH_TRACE_TEXT_SIZE])
{
    if (trace == NULL || traceparent == NULL || !traceparent_has_ids(trace))
        return MESH_EINVAL;
    memset(traceparent, '-', TRACEPARENT_END);
    traceparent[0] = traceparent[1] = '0';
    quote_hex(trace->trace_id, sizeof trace->trace_id, traceparent + TRACEPARENT_TRACE_AT);
    quote_hex(trace->span_id, sizeof trace->span_id, traceparent + TRACEPARENT_SPAN_AT);
    quote_hex(&trace->flags, 1, traceparent + TRACEPARENT_FLAGS_AT);
    traceparent[TRACEPARENT_END] = '\0';
    return MESH_OK;
}
