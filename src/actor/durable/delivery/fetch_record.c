/* Encoding of fetches and their outcomes, and the delays between attempts: see fetch_record.h. */
#include "actor/durable/delivery/fetch_record.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include <mesh/fetch.h>
#include <mesh/pattern.h>
#include <mesh/trace.h>

#include "actor/durable/delivery/letter_rows.h"
#include "base/util/bytes.h"
#include "base/util/load.h"
#include "base/util/minmax.h"
#include "base/util/retry_policy.h"
#include "base/util/siphash.h"

#define FETCH_CONFLICT_SUFFIX "; 409 is retried until "

enum { FETCH_HOLD_MIN_MS = 1000, FETCH_HOLD_MAX_MS = 60 * 1000, FETCH_CONFLICT = 409, FETCH_TIME_DIGITS = 13 };

/* ---- The stored form ---- */

enum fetch_member_type { FETCH_MEMBER_BYTES, FETCH_MEMBER_TERM, FETCH_MEMBER_NUMBER };

#define FETCH_MEMBER(name, type)                                                                                       \
    {                                                                                                                  \
        offsetof(struct fetch_record, name), FETCH_MEMBER_##type                                                       \
    }

static const struct {
    size_t offset;
    enum fetch_member_type type;
} fetch_members[] = {
    FETCH_MEMBER(key, BYTES),           FETCH_MEMBER(attempts, NUMBER),     FETCH_MEMBER(is_claimed, NUMBER),
    FETCH_MEMBER(since_ms, NUMBER),     FETCH_MEMBER(reason, BYTES),        FETCH_MEMBER(response, TERM),
    FETCH_MEMBER(service, BYTES),       FETCH_MEMBER(method, BYTES),        FETCH_MEMBER(url, BYTES),
    FETCH_MEMBER(headers, TERM),        FETCH_MEMBER(body, BYTES),          FETCH_MEMBER(trace, BYTES),
    FETCH_MEMBER(message, TERM),        FETCH_MEMBER(start_message, TERM),  FETCH_MEMBER(event_message, TERM),
    FETCH_MEMBER(stream, NUMBER),       FETCH_MEMBER(max_attempts, NUMBER), FETCH_MEMBER(retry_ms, NUMBER),
    FETCH_MEMBER(timeout_ms, NUMBER),   FETCH_MEMBER(silence_ms, NUMBER),   FETCH_MEMBER(max_body, NUMBER),
    FETCH_MEMBER(attempt_message, TERM)};

enum { FETCH_MEMBERS = sizeof fetch_members / sizeof *fetch_members };

static int fetch_encode_reason(const struct fetch_record *record, mesh_buf *out)
{
    char text[sizeof(mesh_reason) + sizeof FETCH_CONFLICT_SUFFIX + FETCH_TIME_DIGITS];
    if (record->conflict_ms == 0)
        return mesh_put_binary(out, record->reason);
    snprintf(text, sizeof text, "%.*s" FETCH_CONFLICT_SUFFIX "%0*" PRIu64,
             (int)min_u64(record->reason.len, sizeof(mesh_reason)), (const char *)record->reason.data,
             FETCH_TIME_DIGITS, record->conflict_ms);
    return mesh_put_binary(out, mesh_str(text));
}

/* Moves the suffix of a stored reason to conflict_ms. */
static void fetch_decode_reason(struct fetch_record *record)
{
    char suffix[sizeof FETCH_CONFLICT_SUFFIX + FETCH_TIME_DIGITS];
    const size_t len = min_u64(record->reason.len, sizeof suffix - 1);
    bytes_to_text(suffix, (mesh_bytes){(const char *)record->reason.data + record->reason.len - len, len});
    const bool has_suffix = bytes_have_prefix(mesh_str(suffix), FETCH_CONFLICT_SUFFIX);
    record->conflict_ms = has_suffix ? strtoull(suffix + strlen(FETCH_CONFLICT_SUFFIX), NULL, 10) : 0;
    record->reason.len -= has_suffix ? len : 0;
}

int fetch_record_encode(const struct fetch_record *record, mesh_buf *out)
{
    const uint32_t count = record->attempt_message.len > 0 ? FETCH_MEMBERS : FETCH_MEMBERS - 1;
    int rc = mesh_put_tuple(out, count);
    for (size_t i = 0; i < count && rc == MESH_OK; i++) {
        const void *member = (const char *)record + fetch_members[i].offset;
        if (member == &record->reason)
            rc = fetch_encode_reason(record, out);
        else if (fetch_members[i].type == FETCH_MEMBER_BYTES)
            rc = mesh_put_binary(out, *(const mesh_bytes *)member);
        else if (fetch_members[i].type == FETCH_MEMBER_TERM)
            rc = mesh_put_term(out, *(const mesh_term *)member);
        else
            rc = mesh_put_uint(out, *(const uint64_t *)member);
    }
    return rc;
}

int fetch_record_read(mesh_bytes value, struct fetch_record *record)
{
    mesh_reader r = mesh_reader_of((mesh_term){.data = value.data, .len = value.len});
    uint32_t count = 0;
    bool is_read = mesh_read_tuple(&r, &count) == MESH_OK && (count == FETCH_MEMBERS || count == FETCH_MEMBERS - 1);
    record->attempt_message = (mesh_term){0};
    for (size_t i = 0; i < count && is_read; i++) {
        void *member = (char *)record + fetch_members[i].offset;
        if (fetch_members[i].type == FETCH_MEMBER_BYTES)
            is_read = mesh_read_binary(&r, member) == MESH_OK;
        else if (fetch_members[i].type == FETCH_MEMBER_TERM)
            is_read = mesh_read_term(&r, member) == MESH_OK;
        else
            is_read = mesh_read_uint(&r, member) == MESH_OK;
    }
    if (is_read)
        fetch_decode_reason(record);
    return is_read ? MESH_OK : MESH_EBADTERM;
}

static bool fetch_is_setting(uint64_t value)
{
    return value > 0 && value <= UINT32_MAX;
}

int fetch_record_decode(mesh_bytes value, struct fetch_record *record)
{
    struct fetch_record r;
    if (!letter_is_term(value) || fetch_record_read(value, &r) != MESH_OK)
        return MESH_EBADTERM;
    if (r.key.len != FETCH_KEY_BYTES || (r.trace.len != 0 && r.trace.len != sizeof(mesh_trace)) || r.is_claimed > 1 ||
        r.stream > MESH_FETCH_CHUNKS || r.attempts > UINT32_MAX || !fetch_is_setting(r.max_attempts) ||
        !fetch_is_setting(r.retry_ms) || !fetch_is_setting(r.timeout_ms) || !fetch_is_setting(r.silence_ms) ||
        !fetch_is_setting(r.max_body))
        return MESH_EBADTERM;
    *record = r;
    return MESH_OK;
}

bool fetch_record_has_response(const struct fetch_record *record)
{
    return mesh_match(record->response, "nil") != MESH_OK;
}

const char *fetch_record_status(const struct fetch_record *record)
{
    return fetch_record_has_response(record) ? "received" : record->is_claimed ? "sending" : "waiting";
}

mesh_bytes fetch_record_server(const struct fetch_record *record, struct web_url *url)
{
    return record->service.len == 0 && web_url_parse(record->url, url) == NULL ? mesh_str(url->host) : record->service;
}

/* ---- Results ---- */

/* Returns the atom that stands for an error in a response. */
static const char *fetch_error_name(enum fetch_error error)
{
    static const char *const names[] = {[FETCH_OK] = "nil",          [FETCH_CONNECT] = "connect",
                                        [FETCH_TLS] = "tls",         [FETCH_ADDRESS] = "address",
                                        [FETCH_TIMEOUT] = "timeout", [FETCH_BROKEN] = "broken",
                                        [FETCH_TOO_BIG] = "too_big", [FETCH_INTERRUPTED] = "interrupted",
                                        [FETCH_UNKNOWN] = "unknown", [FETCH_UNAVAILABLE] = "unavailable"};
    assert(error < sizeof names / sizeof *names);
    return names[error];
}

bool fetch_result_is_transient(const struct fetch_result *result)
{
    if (result->status == 408 || result->status == 429 || result->status >= 500)
        return true;
    return result->error != FETCH_OK && result->error != FETCH_ADDRESS && result->error != FETCH_TOO_BIG;
}

bool fetch_record_retries(const struct fetch_record *record, const struct fetch_result *result, uint64_t now_ms)
{
    const bool is_in_progress = result->status == FETCH_CONFLICT && now_ms < record->conflict_ms;
    return (fetch_result_is_transient(result) || is_in_progress) && record->attempts < record->max_attempts;
}

const char *fetch_result_describe(const struct fetch_result *result, char *text, size_t size)
{
    if (result->error == FETCH_OK)
        snprintf(text, size, "status %u", result->status);
    else
        snprintf(text, size, "%s: %s", fetch_error_name(result->error), result->detail);
    return text;
}

/* An incomplete response gets the status 0, so that a handler need only test the status. */
int fetch_result_build(const struct fetch_result *result, uint64_t attempts, mesh_buf *out)
{
    const bool is_complete = result->error == FETCH_OK;
    const mesh_term headers = is_complete && result->headers.len > 0 ? result->headers : mesh_constant("[]");
    return mesh_build(out, "%{status: ~u, headers: ~t, body: ~b, error: ~a, detail: ~s, attempts: ~u}",
                      is_complete ? result->status : 0U, headers,
                      is_complete && result->body.len > 0 ? result->body : mesh_str(""),
                      fetch_error_name(result->error), result->detail, attempts);
}

/* ---- Delays ---- */

/* Returns a number from 0 to `max` that differs among fetches, and with `round`. */
static uint64_t fetch_jitter(const struct fetch_record *record, uint64_t round, uint64_t max)
{
    const struct siphash_key key = {load_le64(record->key.data), round};
    return siphash13(key, record->key.data, record->key.len) % (max + 1);
}

/* Clients that were refused together would all return together after Retry-After, so that delay gets jitter too. */
uint64_t fetch_retry_delay_ms(const struct fetch_record *record, uint64_t retry_after_ms)
{
    const struct retry_policy retry = {.first_ms = (uint32_t)record->retry_ms, .max_ms = FETCH_RETRY_MAX_MS};
    const uint64_t full_ms = retry_delay_ms(&retry, max_u64(record->attempts, 1), 0);
    const uint64_t least_ms = max_u64(full_ms - full_ms / 2, min_u64(retry_after_ms, FETCH_RETRY_AFTER_MAX_MS));
    return least_ms + fetch_jitter(record, record->attempts, full_ms / 2);
}

/* The statuses 502 and 504 also leave the result unknown, because the gateway may have passed the request on. */
void fetch_record_note_retry(struct fetch_record *record, const struct fetch_result *result, uint64_t at_ms)
{
    if (result->error == FETCH_UNKNOWN || result->error == FETCH_TIMEOUT || result->error == FETCH_BROKEN ||
        result->status == 502 || result->status == 504)
        record->conflict_ms = at_ms + record->timeout_ms;
}

uint64_t fetch_record_schedule_retry(struct fetch_record *record, const struct fetch_result *result, uint64_t now_ms)
{
    uint64_t delay_ms = fetch_retry_delay_ms(record, result->retry_after_ms);
    if (result->status == FETCH_CONFLICT && now_ms < record->conflict_ms && result->retry_after_ms == 0)
        delay_ms = min_u64(delay_ms, record->conflict_ms - now_ms);
    fetch_record_note_retry(record, result, now_ms + delay_ms);
    return delay_ms;
}

uint64_t fetch_hold_delay_ms(const struct fetch_record *record, uint64_t now_ms)
{
    const uint64_t age_ms = now_ms > record->since_ms ? now_ms - record->since_ms : 0;
    const uint64_t full_ms = min_u64(max_u64(age_ms, FETCH_HOLD_MIN_MS), FETCH_HOLD_MAX_MS);
    return full_ms - fetch_jitter(record, now_ms, full_ms / 2);
}
