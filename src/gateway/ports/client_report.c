/* A gateway's report of its clients: see client_report.h. A recent count is the difference from the oldest sample. */
#include "gateway/ports/client_report.h"

#include <inttypes.h>
#include <string.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/minmax.h"

/* Returns the oldest sample. */
static const struct client_report_sample *client_report_rotate(struct client_report *r,
                                                               const struct client_report_sample *now)
{
    for (size_t i = 0; i < CLIENT_REPORT_SAMPLES; i++) {
        r->samples[i].at_ms = r->samples[i].at_ms != 0 ? r->samples[i].at_ms : now->at_ms - 1000;
        r->samples[i].peak = max_u64(r->samples[i].peak, now->peak);
    }
    if (now->at_ms >= r->samples[0].at_ms + CLIENT_REPORT_SAMPLE_MS) {
        memmove(r->samples + 1, r->samples, sizeof r->samples - sizeof *now);
        r->samples[0] = *now;
    }
    return &r->samples[CLIENT_REPORT_SAMPLES - 1];
}

static int client_report_put_settings(struct public_port *port, mesh_buf *out)
{
    char digest[24];
    if (port == NULL || port->key_file == NULL)
        return mesh_put_empty(out);
    snprintf(digest, sizeof digest, "key set %08" PRIx32, jwt_keyring_digest(&port->keys));
    return mesh_build(out, "[%{name: \"jwt-key-file\", scope: \"\", value: ~s}]", (const char *)digest);
}

int client_report_build(struct client_report *report, uint64_t now_ms, mesh_buf *out)
{
    const struct ws_usage usage = ws_take_usage(report->sockets);
    struct client_report_sample now = {.at_ms = now_ms, .opened = usage.opened, .peak = usage.peak};
    const char *reasons[PUBLIC_REFUSALS];
    for (enum ws_limit limit = 0; limit < WS_LIMITS_COUNT; limit++)
        now.limits[limit] = ws_limit_count(report->sockets, limit);
    if (report->port != NULL) {
        now.identified = atomic_load_explicit(&report->port->identified, memory_order_relaxed);
        public_port_read_refusals(report->port, report->server, reasons, now.refused);
    }
    const struct client_report_sample *then = client_report_rotate(report, &now);
    mesh_term refused_list, limit_list;
    LOCAL_ITEMS(refused);
    LOCAL_ITEMS(limits);
    LOCAL_BUF(subjects);
    LOCAL_BUF(settings);
    uint64_t recent[PUBLIC_REFUSALS];
    for (size_t i = 0; report->port != NULL && i < PUBLIC_REFUSALS; i++) {
        recent[i] = now.refused[i] - then->refused[i];
        if (recent[i] > 0)
            ITEMS_ADD(&refused, "%{reason: ~s, count: ~u}", reasons[i], recent[i]);
    }
    const uint64_t clients = report->port != NULL ? public_port_count_refused(report->port, recent, then->at_ms) : 0;
    for (enum ws_limit limit = 0; limit < WS_LIMITS_COUNT; limit++) /* port scanners never finish a handshake */
        if (now.limits[limit] > then->limits[limit] && !ws_limit_is_routine(limit) && limit != WS_LIMIT_HANDSHAKE)
            ITEMS_ADD(&limits, "%{reason: ~s, count: ~u}", ws_limit_name(limit),
                      now.limits[limit] - then->limits[limit]);
    int rc = items_list(&refused, &refused_list);
    rc = rc ? rc : items_list(&limits, &limit_list);
    rc = rc ? rc : subjects_report(ws_busiest(report->sockets), &subjects);
    rc = rc ? rc : client_report_put_settings(report->port, &settings);
    return rc ? rc
              : mesh_build(out,
                           "%{sockets: ~u, joins: ~u, span_ms: ~u, opened: ~u, peak: ~u, identified: ~u, refused: ~t, "
                           "refused_clients: ~u, limits: ~t, subjects: ~t, key_problem: ~s, settings: ~t}",
                           usage.sockets, usage.joins, now_ms - then->at_ms, now.opened - then->opened, then->peak,
                           now.identified - then->identified, refused_list, clients, limit_list,
                           mesh_buf_term(&subjects), (const char *)report->key_problem.text, mesh_buf_term(&settings));
}
