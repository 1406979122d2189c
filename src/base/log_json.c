/* JSON log sink (mesh_log_json). Each string is truncated to leave room for the later fields, so a line is always a
 * valid object. A single write(2) keeps lines from interleaving. */
#include "base/log_json.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/quote.h"

enum {
    LOG_JSON_KEY_BYTES = 48,
    LOG_JSON_FIELD_BYTES = LOG_JSON_KEY_BYTES + 2 + 40, /* reserved per field; fits a number or a trace id */
    LOG_JSON_FIELDS_MAX = 2 + MESH_LOG_FIELDS_MAX,
};

static size_t log_json_put_head(const mesh_log_event *event, char line[LOG_JSON_MAX_BYTES])
{
    static const char *const levels[] = {
        [MESH_LOG_ERROR] = "error", [MESH_LOG_WARN] = "warn", [MESH_LOG_INFO] = "info", [MESH_LOG_DEBUG] = "debug"};
    const time_t seconds = (time_t)(event->wall_ms / 1000 % 253402300800U); /* wraps after the year 9999 */
    struct tm tm;
    gmtime_r(&seconds, &tm);
    const size_t len = strftime(line, LOG_JSON_MAX_BYTES, "{\"time\":\"%Y-%m-%dT%H:%M:%S", &tm);
    return len + (size_t)snprintf(line + len, LOG_JSON_MAX_BYTES - len,
                                  ".%03uZ\",\"level\":\"%s\",\"msg\":", (unsigned)(event->wall_ms % 1000),
                                  levels[event->level]);
}

/* size is at least LOG_JSON_FIELD_BYTES. */
static size_t log_json_put_field(const mesh_log_field *field, char *out, size_t size)
{
    size_t len = 0;
    out[len++] = ',';
    len += quote_json(mesh_str(field->key), out + len, LOG_JSON_KEY_BYTES);
    out[len++] = ':';
    if (field->kind == MESH_LOG_NUMBER)
        return len + (size_t)snprintf(out + len, size - len, "%" PRId64, field->number);
    return len + quote_json(field->bytes, out + len, size - len);
}

/* Returns the space left after len bytes, less the reserve for `fields` more fields and the end of the line. */
static size_t log_json_space_left(size_t len, size_t fields)
{
    return LOG_JSON_MAX_BYTES - len - fields * LOG_JSON_FIELD_BYTES - 2;
}

size_t log_json_line(const mesh_log_event *event, char line[LOG_JSON_MAX_BYTES])
{
    const size_t count = event->count < LOG_JSON_FIELDS_MAX ? event->count : LOG_JSON_FIELDS_MAX;
    size_t len = log_json_put_head(event, line);
    len += quote_json(mesh_str(event->message), line + len, log_json_space_left(len, count));
    for (size_t i = 0; i < count; i++)
        len += log_json_put_field(&event->fields[i], line + len, log_json_space_left(len, count - i - 1));
    line[len++] = '}';
    line[len++] = '\n';
    return len;
}

void mesh_log_json(void *context, const mesh_log_event *event)
{
    char line[LOG_JSON_MAX_BYTES];
    const int saved = errno;
    const size_t len = log_json_line(event, line);
    (void)context;
    while (write(STDERR_FILENO, line, len) < 0 && errno == EINTR)
        ;
    errno = saved;
}
