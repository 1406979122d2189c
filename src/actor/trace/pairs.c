/* Reads the lists in OpenTelemetry's variables: key=value pairs, separated by commas, with optional blanks around keys
 * and values, and with percent-encoded bytes. This is the syntax of W3C Baggage without its properties. No I/O. */
#include "actor/trace/pairs.h"

#include <stdbool.h>
#include <string.h>

#include "base/web/web_text.h"

#define TRACE_BLANKS " \t\r\n"

char *trace_trim(char *text)
{
    size_t len = strlen(text);
    while (len > 0 && strchr(TRACE_BLANKS, text[len - 1]) != NULL)
        text[--len] = '\0';
    return text + strspn(text, TRACE_BLANKS);
}

static bool trace_unescape(char *text)
{
    const size_t end = strlen(text);
    size_t len = 0;
    for (size_t at = 0; at < end; at++) {
        const int byte = text[at] == '%' ? web_text_unescape(text + at, end - at) : (unsigned char)text[at];
        if (byte <= 0)
            return false;
        at += text[at] == '%' ? 2 : 0;
        text[len++] = (char)byte;
    }
    text[len] = '\0';
    return true;
}

static struct trace_pair trace_pair_of(char *entry)
{
    char *equals = strchr(entry, '=');
    if (equals == NULL)
        return (struct trace_pair){NULL, NULL};
    *equals = '\0';
    char *key = trace_trim(entry), *value = trace_trim(equals + 1);
    const bool is_valid = key[0] != '\0' && trace_unescape(key) && trace_unescape(value);
    return is_valid ? (struct trace_pair){key, value} : (struct trace_pair){NULL, NULL};
}

size_t trace_pairs_split(char *list, struct trace_pair *pairs, size_t max)
{
    size_t count = 0;
    for (char *entry; (entry = strsep(&list, ",")) != NULL;) {
        if (trace_trim(entry)[0] == '\0')
            continue;
        if (count < max)
            pairs[count] = trace_pair_of(entry);
        count++;
    }
    return count;
}
