/* Redaction of a collector's message: see redact.h. */
#include "actor/trace/redact.h"

#include <assert.h>
#include <string.h>

#include "actor/trace/config.h"
#include "actor/trace/otlp.h"

enum { REDACT_PART_BYTES = 8 };

static void redact_mark(const char *secret, const char *separators, const char *text, size_t len, bool *is_secret)
{
    for (size_t word; *secret != '\0'; secret += word + strspn(secret + word, separators)) {
        word = strcspn(secret, separators);
        const size_t part = word < REDACT_PART_BYTES ? word : REDACT_PART_BYTES;
        for (size_t at = 0; part > 0 && at + part <= len; at++)
            if (memmem(secret, word, text + at, part) != NULL)
                memset(is_secret + at, true, part);
    }
}

void redact_secrets(const struct trace_config *config, char *text, size_t len)
{
    bool is_secret[OTLP_MESSAGE_BYTES] = {false};
    assert(len <= OTLP_MESSAGE_BYTES);
    for (size_t i = 0; i < config->header_count; i++)
        redact_mark(config->headers[i].value, " \t", text, len, is_secret);
    redact_mark(config->url, ":/@?&=#", text, len, is_secret);
    for (size_t at = 0; at < len; at++)
        if (is_secret[at])
            text[at] = '*';
}
