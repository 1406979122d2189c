/* Encoding and decoding of attempt rows and dead letters. letter_rows.h has their format. */
#include "actor/durable/delivery/letter_rows.h"

#include <assert.h>
#include <string.h>

#include <mesh/pattern.h>

mesh_bytes letter_name(enum letter_kind kind, mesh_bytes name, char *space)
{
    space[0] = (char)kind;
    memcpy(space + 1, name.data, name.len);
    return (mesh_bytes){space, 1 + name.len};
}

int letter_encode_attempt(const struct letter_attempt *attempt, mesh_buf *value)
{
    const struct attempts *h = &attempt->history;
    return mesh_build(value, "{~u, ~u, ~u, ~u, ~u, ~o, ~u, ~u, ~u, ~u, ~s}", attempt->subject, attempt->nonce,
                      h->failures, h->signals, h->failed_starts, h->started, h->since_ms, h->last_ms, h->delay_ms,
                      (uint32_t)attempt->returned, (const char *)attempt->reason);
}

int letter_decode_attempt(mesh_bytes value, struct letter_attempt *attempt)
{
    const mesh_term term = {.data = value.data, .len = value.len};
    struct letter_attempt read = {0};
    struct attempts *h = &read.history;
    mesh_bytes reason;
    if (!letter_is_term(value) ||
        mesh_match(term, "{~u, ~u, ~u, ~u, ~u, ~o, ~u, ~u, ~u, ~u, ~b}", &read.subject, &read.nonce, &h->failures,
                   &h->signals, &h->failed_starts, &h->started, &h->since_ms, &h->last_ms, &h->delay_ms, &read.returned,
                   &reason) != MESH_OK ||
        read.returned > LETTER_DROPPED || reason.len >= sizeof read.reason)
        return MESH_EBADTERM;
    memcpy(read.reason, reason.data, reason.len);
    *attempt = read;
    return MESH_OK;
}

int letter_encode_dead(const struct letter_dead *dead, mesh_buf *value)
{
    static const uint8_t zero[] = {97, 0};
    assert(dead->key.len == LETTER_KEY_BYTES);
    return mesh_build(value, "{~t, ~b, ~t, ~u, ~u, ~b}", dead->info, dead->key,
                      dead->every.len > 0 ? dead->every : ((mesh_term){.data = zero, .len = sizeof zero}),
                      dead->attempts, dead->died_ms, dead->reason);
}

int letter_decode_dead(mesh_bytes value, struct letter_dead *dead)
{
    const mesh_term term = {.data = value.data, .len = value.len};
    struct letter_dead read;
    if (!letter_is_term(value) ||
        mesh_match(term, "{~t, ~b, ~t, ~u, ~u, ~b}", &read.info, &read.key, &read.every, &read.attempts, &read.died_ms,
                   &read.reason) != MESH_OK ||
        read.key.len != LETTER_KEY_BYTES)
        return MESH_EBADTERM;
    *dead = read;
    return MESH_OK;
}

const char *letter_return_atom(uint8_t returned)
{
    static const char *const atoms[] = {[LETTER_CRASHED] = "crashed",
                                        [LETTER_NOT_DURABLE] = "not_durable",
                                        [LETTER_TOO_BIG] = "too_big",
                                        [LETTER_DROPPED] = "dropped"};
    assert(returned > LETTER_NOT_RETURNED && returned <= LETTER_DROPPED);
    return atoms[returned];
}
