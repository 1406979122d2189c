/* Logs when TLS certificates are about to expire, or have expired. The file has the _io suffix only because it formats
 * dates with time.h. */
#include "net/distribution/sockets/expiry_io.h"

#include <time.h>

const char *expiry_format_time(int64_t time_s, char out[EXPIRY_TIME_BYTES])
{
    const time_t time_value = (time_t)time_s;
    struct tm fields;
    if (gmtime_r(&time_value, &fields) == NULL || strftime(out, EXPIRY_TIME_BYTES, "%Y-%m-%dT%H:%M:%SZ", &fields) == 0)
        out[0] = '\0';
    return out;
}

/* Whether a log message is due. One is also due after the clock was set back, which would otherwise postpone it. */
static bool expiry_is_due(const struct expiry *e, int64_t now_s)
{
    if (e->at_s == 0 || e->at_s - now_s > EXPIRY_WARNING_S)
        return false;
    if (e->logged_s == 0 || now_s < e->logged_s)
        return true;
    if (now_s < e->at_s)
        return now_s - e->logged_s >= EXPIRY_DAY_S;
    return e->logged_s < e->at_s || now_s - e->logged_s >= EXPIRY_HOUR_S;
}

void expiry_announce(struct expiry parts[EXPIRY_PARTS], struct logger *logger, int64_t now_s)
{
    static const char *const names[EXPIRY_PARTS] = {"certificate", "chain", "ca"};
    for (int i = 0; i < EXPIRY_PARTS; i++) {
        struct expiry *e = &parts[i];
        char at[EXPIRY_TIME_BYTES];
        if (!expiry_is_due(e, now_s))
            continue;
        e->logged_s = now_s;
        const mesh_log_field part = log_name("part", mesh_str(names[i]));
        const mesh_log_field subject = log_bytes("subject", mesh_str(e->subject));
        const mesh_log_field when = log_name("at", mesh_str(expiry_format_time(e->at_s, at)));
        if (now_s < e->at_s)
            log_write(logger, MESH_LOG_WARN, "TLS certificate expires soon", part, subject, when,
                      log_number("days", (e->at_s - now_s) / EXPIRY_DAY_S));
        else
            log_write(logger, MESH_LOG_ERROR, "TLS certificate has expired", part, subject, when);
    }
}
