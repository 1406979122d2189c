/* State machine of the Erlang distribution handshake, with one function per expected message. */
#include "net/distribution/codec/handshake.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <mesh/error.h>

#include "base/util/bytes.h"
#include "base/util/random.h"
#include "net/distribution/codec/cursor.h"
#include "net/distribution/codec/flags.h"

static const char *const handshake_statuses[] = {
    [HANDSHAKE_OK] = "ok",
    [HANDSHAKE_OK_SIMULTANEOUS] = "ok_simultaneous",
    [HANDSHAKE_NOK] = "nok",
    [HANDSHAKE_ALIVE] = "alive",
    [HANDSHAKE_NOT_ALLOWED] = "not_allowed",
    [HANDSHAKE_NAME_IN_USE] = "not_allowed",
};

/* The header of the message that a C node appends to a rejection. The node's enum serving_state follows it. */
static const uint8_t handshake_serving_state_head[] = {0, 2, 'm'};

static enum handshake_event handshake_fail(struct handshake *h, enum refusal why)
{
    h->state = HANDSHAKE_BROKEN;
    h->why = why;
    return HANDSHAKE_FAILED;
}

static enum handshake_event handshake_await(struct handshake *h, enum handshake_state state, enum handshake_event event)
{
    h->state = state;
    return event;
}

/* Computes the MD5 of the cookie and the decimal challenge. Returns false if OpenSSL has no MD5, as in FIPS mode. */
static bool handshake_make_digest(const struct handshake *h, uint32_t challenge, uint8_t digest[HANDSHAKE_DIGEST_BYTES])
{
    char text[16];
    unsigned len = 0;
    int digits = snprintf(text, sizeof text, "%lu", (unsigned long)challenge);
    const mesh_bytes cookie = h->old_cookie ? h->config->old_cookie : h->config->cookie;
    assert(!h->old_cookie || cookie.len > 0);
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    bool ok = md && EVP_DigestInit_ex(md, EVP_md5(), NULL) == 1 && EVP_DigestUpdate(md, cookie.data, cookie.len) == 1 &&
              EVP_DigestUpdate(md, text, (size_t)digits) == 1 && EVP_DigestFinal_ex(md, digest, &len) == 1;
    EVP_MD_CTX_free(md);
    return ok && len == HANDSHAKE_DIGEST_BYTES;
}

/* Verifies the peer's digest of this side's challenge, in constant time. */
static enum refusal handshake_verify_digest(const struct handshake *h, const uint8_t *theirs)
{
    uint8_t ours[HANDSHAKE_DIGEST_BYTES];
    if (!handshake_make_digest(h, h->challenge, ours))
        return REFUSAL_NO_MD5;
    return CRYPTO_memcmp(ours, theirs, sizeof ours) == 0 ? REFUSAL_NONE : REFUSAL_DIGEST;
}

/* ---- output ------------------------------------------------------------------------------------------------------ */

static size_t handshake_length_bytes(const struct handshake *h)
{
    return h->config->transport == HANDSHAKE_TLS ? 4 : 2;
}

/* Appends a length field to the output, and returns space for the len bytes of the message. */
static uint8_t *handshake_put_message(struct handshake *h, size_t len)
{
    const size_t head = handshake_length_bytes(h);
    assert(h->out_len + head + len <= sizeof h->out);
    uint8_t *p = h->out + h->out_len;
    if (head == 4)
        store_be32(p, (uint32_t)len);
    else
        store_be16(p, (uint16_t)len);
    h->out_len += head + len;
    return p + head;
}

static void handshake_put_status(struct handshake *h, const char *status)
{
    mesh_bytes text = mesh_str(status);
    uint8_t *p = handshake_put_message(h, 1 + text.len);
    p[0] = 's';
    memcpy(p + 1, text.data, text.len);
}

/* Sends the status that assigns a name to the peer. */
static void handshake_put_assigned_name(struct handshake *h)
{
    static const char named[] = "snamed:";
    const size_t word = sizeof named - 1, len = strlen(h->peer);
    uint8_t *p = handshake_put_message(h, word + 2 + len + 4);
    memcpy(p, named, word);
    store_be16(p + word, (uint16_t)len);
    memcpy(p + word + 2, h->peer, len);
    store_be32(p + word + 2 + len, h->peer_creation);
}

/* Returns the flags to offer. A peer that requests a name accepts it only from a node that also sets DIST_NAME_ME. */
static uint64_t handshake_offer(const struct handshake *h)
{
    const uint64_t flags = h->config->flags | (uint64_t)h->config->serving_state << DIST_SERVING_STATE_SHIFT |
                           (h->config->is_joining ? DIST_IS_JOINING : 0) | (h->dialling ? h->config->tls_flags : 0);
    return h->assigns_name ? (flags & ~DIST_PUBLISHED) | DIST_NAME_ME : flags;
}

/* Sends the 'N' message: this node's flags, creation (incarnation number) and name. A listener adds its challenge. */
static void handshake_put_name(struct handshake *h)
{
    char space[NAME_MAX_BYTES];
    mesh_bytes name = h->config->name;
    if (!h->dialling && !(h->peer_flags & DIST_MESH))
        name = names_to_latin1(name, space);
    size_t extra = h->dialling ? 0 : 4;
    uint8_t *p = handshake_put_message(h, 15 + extra + name.len);
    p[0] = 'N';
    store_be64(p + 1, handshake_offer(h));
    store_be32(p + 9, h->challenge); /* a dialler sends no challenge; the next line overwrites it */
    store_be32(p + 9 + extra, h->config->creation);
    store_be16(p + 13 + extra, (uint16_t)name.len);
    memcpy(p + 15 + extra, name.data, name.len);
}

void handshake_write_serving_state(uint8_t out[HANDSHAKE_SERVING_STATE_BYTES], enum serving_state serving_state)
{
    memcpy(out, handshake_serving_state_head, sizeof handshake_serving_state_head);
    out[sizeof handshake_serving_state_head] = (uint8_t)serving_state;
}

static void handshake_put_serving_state(struct handshake *h)
{
    if (h->config->serving_state == HANDSHAKE_UNSTATED)
        return;
    assert(h->out_len + HANDSHAKE_SERVING_STATE_BYTES <= sizeof h->out);
    handshake_write_serving_state(h->out + h->out_len, h->config->serving_state);
    h->out_len += HANDSHAKE_SERVING_STATE_BYTES;
}

mesh_bytes handshake_output(struct handshake *h)
{
    mesh_bytes b = {h->out, h->out_len};
    h->out_len = 0;
    return b;
}

/* ---- both roles -------------------------------------------------------------------------------------------------- */

static void handshake_start(struct handshake *h, const struct handshake_config *config, uint32_t challenge,
                            uint64_t now_ms)
{
    assert(names_valid_node(config->name));
    *h = (struct handshake){.config = config, .challenge = challenge, .deadline_ms = now_ms + HANDSHAKE_TIMEOUT_MS};
}

static enum serving_state handshake_serving_state_of(uint64_t flags)
{
    return flags & DIST_MESH ? (enum serving_state)(flags >> DIST_SERVING_STATE_SHIFT & 3) : HANDSHAKE_UNSTATED;
}

enum serving_state handshake_read_serving_state(mesh_bytes rejection)
{
    const size_t head = sizeof handshake_serving_state_head;
    if (rejection.len <= head)
        return HANDSHAKE_UNSTATED;
    const uint8_t *last = (const uint8_t *)rejection.data + rejection.len - 1;
    return memcmp(last - head, handshake_serving_state_head, head) == 0 && *last <= HANDSHAKE_ESTABLISHED
               ? (enum serving_state)last[0]
               : HANDSHAKE_UNSTATED;
}

static void handshake_set_flags(struct handshake *h, uint64_t flags)
{
    h->peer_serving_state = handshake_serving_state_of(flags);
    h->peer_flags = flags;
    h->flags = flags_negotiate(h->config->flags, flags);
}

static bool handshake_is_own_challenge(const struct handshake *h, uint32_t challenge)
{
    return challenge == h->challenge || h->config->outstanding(h->config->context, challenge);
}

/* Whether the digest of the cookie `key` with `challenge` equals that of the cookie `other` with one of this node's
 * open challenges. A digest just concatenates its inputs, so "mesh2" with 345 equals "mesh" with 2345. */
static bool handshake_answers_own(const struct handshake *h, mesh_bytes key, uint32_t challenge, mesh_bytes other)
{
    char digits[16];
    const size_t len = key.len + (size_t)snprintf(digits, sizeof digits, "%" PRIu32, challenge);
    uint64_t alias = 0;
    for (size_t i = 0; i < len; i++) {
        const uint8_t c = i < key.len ? ((const uint8_t *)key.data)[i] : (uint8_t)digits[i - key.len];
        if (i < other.len ? c != ((const uint8_t *)other.data)[i] : c < '0' || c > '9')
            return false;
        alias = i < other.len ? 0 : alias * 10 + (uint64_t)(c - '0');
        if (alias > UINT32_MAX)
            return false;
    }
    return len > other.len && handshake_is_own_challenge(h, (uint32_t)alias);
}

/* Detects a reflection attack: the answer to the peer's challenge would also answer one that this node has issued. */
static bool handshake_reflected(const struct handshake *h, uint32_t challenge)
{
    const mesh_bytes cookie = h->config->cookie, old = h->config->old_cookie;
    return handshake_is_own_challenge(h, challenge) ||
           (old.len > 0 &&
            (handshake_answers_own(h, cookie, challenge, old) || handshake_answers_own(h, old, challenge, cookie)));
}

/* ---- accepting --------------------------------------------------------------------------------------------------- */

void handshake_accept(struct handshake *h, const struct handshake_config *config, uint32_t challenge, uint64_t now_ms)
{
    handshake_start(h, config, challenge, now_ms);
    h->state = HANDSHAKE_AWAITS_NAME;
}

static enum handshake_event handshake_not_allowed(struct handshake *h, enum refusal why)
{
    handshake_put_status(h, handshake_statuses[HANDSHAKE_NOT_ALLOWED]);
    return handshake_fail(h, why);
}

/* Returns the status that tells a dialler with these flags which kind of TLS to use, or NULL if it needs none. */
static const char *handshake_demand_of(const struct handshake_config *config, uint64_t flags)
{
    const uint64_t shared = flags & DIST_MESH ? flags & config->tls_flags : 0;
    if (shared & DIST_HAS_TLS)
        return "tls";
    if (shared & DIST_HAS_KEY && (flags | config->tls_flags) & DIST_IS_REMOTE)
        return "key";
    return config->transport == HANDSHAKE_NOT_PLAIN ? "tls" : NULL;
}

static enum handshake_event handshake_demand_tls(struct handshake *h, const char *demand)
{
    handshake_put_status(h, handshake_statuses[HANDSHAKE_NOT_ALLOWED]);
    handshake_put_status(h, demand);
    handshake_put_serving_state(h);
    return handshake_fail(h, REFUSAL_NO_TLS);
}

/* Reads the peer's name, and converts a BEAM's from Latin-1. */
static mesh_bytes handshake_read_name(struct cursor *c, uint64_t flags, char space[NAME_MAX_BYTES])
{
    const mesh_bytes name = cursor_bytes(c, cursor_u16(c));
    return flags & DIST_MESH ? name : names_from_latin1(name, space);
}

/* Assigns a random name and creation (incarnation number) to a peer on `host`. */
static enum refusal handshake_assign_name(struct handshake *h, mesh_bytes host)
{
    struct {
        uint64_t name;
        uint32_t creation;
    } random = {0, 0};
    char name[2 * NAME_MAX_BYTES];
    if (!names_valid_alive(host)) /* a host obeys the same rules as the part of a name before the @ */
        return REFUSAL_NAME;
    if (random_bytes(&random, sizeof random) != MESH_OK)
        return REFUSAL_MEMORY;
    snprintf(name, sizeof name, "%016" PRIX64 "@%.*s", random.name, (int)host.len, (const char *)host.data);
    if (!names_valid_node(mesh_str(name)))
        return REFUSAL_NAME;
    h->assigns_name = true;
    h->peer_creation = random.creation | 1; /* sets the low bit, because 0 is not a valid creation */
    bytes_to_text(h->peer, mesh_str(name));
    return REFUSAL_NONE;
}

static enum handshake_event handshake_on_name(struct handshake *h, struct cursor c)
{
    uint8_t tag = cursor_u8(&c);
    if (tag != 'N')
        return handshake_fail(h, tag == 'n' ? REFUSAL_OLD_HANDSHAKE : REFUSAL_UNEXPECTED);
    uint64_t flags = cursor_u64(&c);
    uint32_t creation = cursor_u32(&c);
    char space[NAME_MAX_BYTES];
    mesh_bytes name = handshake_read_name(&c, flags, space); /* trailing bytes are reserved for later versions */
    if (c.failed)
        return handshake_fail(h, REFUSAL_MALFORMED);
    if (flags & DIST_NAME_ME) {
        const enum refusal why = handshake_assign_name(h, name);
        if (why != REFUSAL_NONE)
            return handshake_fail(h, why);
    } else {
        if (!names_valid_node(name))
            return handshake_fail(h, REFUSAL_NAME);
        bytes_to_text(h->peer, name);
        h->peer_creation = creation;
    }
    handshake_set_flags(h, flags);
    const char *demand = handshake_demand_of(h->config, flags);
    if (demand != NULL)
        return handshake_demand_tls(h, demand);
    if (!flags_suffice(flags))
        return handshake_not_allowed(h, REFUSAL_FLAGS);
    return handshake_await(h, HANDSHAKE_AWAITS_ANSWER, HANDSHAKE_NAMED);
}

enum handshake_event handshake_answer(struct handshake *h, enum handshake_status status)
{
    assert(h->state == HANDSHAKE_AWAITS_ANSWER);
    if (h->assigns_name && status == HANDSHAKE_OK)
        handshake_put_assigned_name(h);
    else
        handshake_put_status(h, handshake_statuses[status]);
    switch (status) {
    case HANDSHAKE_OK:
    case HANDSHAKE_OK_SIMULTANEOUS:
        handshake_put_name(h);
        return handshake_await(h, HANDSHAKE_AWAITS_REPLY, HANDSHAKE_MORE);
    case HANDSHAKE_ALIVE:
        return handshake_await(h, HANDSHAKE_AWAITS_CONFIRMATION, HANDSHAKE_MORE);
    case HANDSHAKE_NOK:
        return handshake_fail(h, REFUSAL_SUPERSEDED);
    case HANDSHAKE_NAME_IN_USE:
        handshake_put_status(h, "in_use");
        handshake_put_serving_state(h);
        return handshake_fail(h, REFUSAL_NAME_IN_USE);
    default:
        return handshake_fail(h, REFUSAL_FORBIDDEN);
    }
}

/* Returns the text of a status message, or NULL data for any other message. */
static mesh_bytes handshake_status_text(struct cursor c)
{
    return cursor_u8(&c) == 's' ? cursor_rest(&c) : (mesh_bytes){NULL, 0};
}

static enum handshake_event handshake_on_confirmation(struct handshake *h, struct cursor c)
{
    mesh_bytes text = handshake_status_text(c);
    if (!text.data)
        return handshake_fail(h, REFUSAL_UNEXPECTED);
    if (bytes_equal_text(text, "false"))
        return handshake_fail(h, REFUSAL_PEER_GAVE_UP);
    if (!bytes_equal_text(text, "true"))
        return handshake_fail(h, REFUSAL_STATUS);
    handshake_put_name(h);
    return handshake_await(h, HANDSHAKE_AWAITS_REPLY, HANDSHAKE_MORE);
}

static enum handshake_event handshake_on_reply(struct handshake *h, struct cursor c)
{
    if (cursor_u8(&c) != 'r')
        return handshake_fail(h, REFUSAL_UNEXPECTED);
    uint32_t challenge = cursor_u32(&c);
    const uint8_t *digest = cursor_take(&c, HANDSHAKE_DIGEST_BYTES);
    if (!digest || cursor_left(&c) > 0)
        return handshake_fail(h, REFUSAL_MALFORMED);
    if (handshake_reflected(h, challenge))
        return handshake_fail(h, REFUSAL_REFLECTED);
    enum refusal why = handshake_verify_digest(h, digest);
    if (why == REFUSAL_DIGEST && h->config->old_cookie.len > 0) {
        h->old_cookie = true;
        why = handshake_verify_digest(h, digest);
    }
    if (!why && !handshake_make_digest(h, challenge, h->ack))
        why = REFUSAL_NO_MD5;
    if (why)
        return handshake_fail(h, why);
    return handshake_await(h, HANDSHAKE_AWAITS_FINISH, HANDSHAKE_AUTHENTICATED);
}

/* ---- dialling ---------------------------------------------------------------------------------------------------- */

enum handshake_event handshake_dial(struct handshake *h, const struct handshake_config *config, mesh_bytes peer,
                                    uint32_t challenge, uint64_t now_ms)
{
    handshake_start(h, config, challenge, now_ms);
    h->dialling = true;
    if (!names_valid_node(peer))
        return handshake_fail(h, REFUSAL_NAME);
    bytes_to_text(h->peer, peer);
    handshake_put_name(h);
    return handshake_await(h, HANDSHAKE_AWAITS_STATUS, HANDSHAKE_MORE);
}

static enum handshake_event handshake_on_status(struct handshake *h, struct cursor c)
{
    mesh_bytes text = handshake_status_text(c);
    if (!text.data)
        return handshake_fail(h, REFUSAL_UNEXPECTED);
    if (h->config->transport == HANDSHAKE_NOT_PLAIN &&
        !bytes_equal_text(text, handshake_statuses[HANDSHAKE_NOT_ALLOWED]))
        return handshake_fail(h, REFUSAL_NO_TLS);
    if (bytes_equal_text(text, handshake_statuses[HANDSHAKE_OK]) ||
        bytes_equal_text(text, handshake_statuses[HANDSHAKE_OK_SIMULTANEOUS]))
        return handshake_await(h, HANDSHAKE_AWAITS_CHALLENGE, HANDSHAKE_MORE);
    if (bytes_equal_text(text, handshake_statuses[HANDSHAKE_ALIVE]))
        return handshake_await(h, HANDSHAKE_AWAITS_DECISION, HANDSHAKE_MUST_CONFIRM);
    if (bytes_equal_text(text, handshake_statuses[HANDSHAKE_NOK]))
        return handshake_fail(h, REFUSAL_PEER_NOK);
    return handshake_fail(h, bytes_equal_text(text, handshake_statuses[HANDSHAKE_NOT_ALLOWED])
                                 ? REFUSAL_PEER_NOT_ALLOWED
                                 : REFUSAL_STATUS);
}

enum handshake_event handshake_confirm(struct handshake *h, bool current)
{
    assert(h->state == HANDSHAKE_AWAITS_DECISION);
    handshake_put_status(h, current ? "true" : "false");
    return current ? handshake_await(h, HANDSHAKE_AWAITS_CHALLENGE, HANDSHAKE_MORE)
                   : handshake_fail(h, REFUSAL_SUPERSEDED);
}

/* Records the name of the node that answered, if it is valid. Returns whether this dial accepts it. */
static bool handshake_accept_name(struct handshake *h, mesh_bytes name)
{
    if (bytes_equal_text(name, h->peer))
        return true;
    if (!names_valid_node(name))
        return false;
    bytes_to_text(h->peer, name);
    return h->any_name;
}

static enum handshake_event handshake_on_challenge(struct handshake *h, struct cursor c)
{
    if (cursor_u8(&c) != 'N')
        return handshake_fail(h, REFUSAL_UNEXPECTED);
    uint64_t flags = cursor_u64(&c);
    uint32_t challenge = cursor_u32(&c);
    uint32_t creation = cursor_u32(&c);
    char space[NAME_MAX_BYTES];
    mesh_bytes name = handshake_read_name(&c, flags, space);
    if (c.failed)
        return handshake_fail(h, REFUSAL_MALFORMED);
    h->peer_creation = creation;
    if (!handshake_accept_name(h, name))
        return handshake_fail(h, REFUSAL_OTHER_NAME);
    if (!flags_suffice(flags))
        return handshake_fail(h, REFUSAL_FLAGS);
    if (handshake_reflected(h, challenge))
        return handshake_fail(h, REFUSAL_REFLECTED);
    handshake_set_flags(h, flags);
    if (h->old_cookie_creation != 0 && h->old_cookie_creation != creation)
        h->old_cookie = false;
    uint8_t digest[HANDSHAKE_DIGEST_BYTES];
    if (!handshake_make_digest(h, challenge, digest))
        return handshake_fail(h, REFUSAL_NO_MD5);
    uint8_t *p = handshake_put_message(h, 5 + sizeof digest);
    p[0] = 'r';
    store_be32(p + 1, h->challenge);
    memcpy(p + 5, digest, sizeof digest);
    return handshake_await(h, HANDSHAKE_AWAITS_ACK, HANDSHAKE_MORE);
}

static enum handshake_event handshake_on_ack(struct handshake *h, struct cursor c)
{
    if (cursor_u8(&c) != 'a')
        return handshake_fail(h, REFUSAL_UNEXPECTED);
    const uint8_t *digest = cursor_take(&c, HANDSHAKE_DIGEST_BYTES);
    if (!digest || cursor_left(&c) > 0)
        return handshake_fail(h, REFUSAL_MALFORMED);
    enum refusal why = handshake_verify_digest(h, digest);
    return why ? handshake_fail(h, why) : handshake_await(h, HANDSHAKE_AWAITS_FINISH, HANDSHAKE_AUTHENTICATED);
}

/* ---- state machine ----------------------------------------------------------------------------------------------- */

enum handshake_event handshake_finish(struct handshake *h)
{
    assert(h->state == HANDSHAKE_AWAITS_FINISH);
    if (!h->dialling) {
        uint8_t *p = handshake_put_message(h, 1 + sizeof h->ack);
        p[0] = 'a';
        memcpy(p + 1, h->ack, sizeof h->ack);
    }
    return handshake_await(h, HANDSHAKE_ENDED, HANDSHAKE_DONE);
}

static enum handshake_event handshake_on_message(struct handshake *h, mesh_bytes message)
{
    struct cursor c = cursor_of(message);
    switch (h->state) {
    case HANDSHAKE_AWAITS_NAME:
        return handshake_on_name(h, c);
    case HANDSHAKE_AWAITS_CONFIRMATION:
        return handshake_on_confirmation(h, c);
    case HANDSHAKE_AWAITS_REPLY:
        return handshake_on_reply(h, c);
    case HANDSHAKE_AWAITS_STATUS:
        return handshake_on_status(h, c);
    case HANDSHAKE_AWAITS_CHALLENGE:
        return handshake_on_challenge(h, c);
    default:
        return handshake_on_ack(h, c);
    }
}

/* The event that is still pending if the handshake waits for its caller or has ended, else HANDSHAKE_MORE. */
static const enum handshake_event handshake_pending_events[HANDSHAKE_BROKEN + 1] = {
    [HANDSHAKE_AWAITS_ANSWER] = HANDSHAKE_NAMED,
    [HANDSHAKE_AWAITS_DECISION] = HANDSHAKE_MUST_CONFIRM,
    [HANDSHAKE_AWAITS_FINISH] = HANDSHAKE_AUTHENTICATED,
    [HANDSHAKE_ENDED] = HANDSHAKE_DONE,
    [HANDSHAKE_BROKEN] = HANDSHAKE_FAILED,
};

enum handshake_event handshake_tick(struct handshake *h, uint64_t now_ms)
{
    if (h->state == HANDSHAKE_BROKEN)
        return HANDSHAKE_FAILED;
    if (h->state == HANDSHAKE_ENDED || now_ms < h->deadline_ms)
        return HANDSHAKE_MORE;
    h->out_len = 0;
    return handshake_fail(h, REFUSAL_TIMEOUT);
}

/* Buffers input until `until` bytes are stored; returns whether they are. */
static bool handshake_fill(struct handshake *h, mesh_bytes *in, size_t until)
{
    size_t missing = until - h->in_len;
    size_t n = in->len < missing ? in->len : missing;
    bytes_put(h->in + h->in_len, bytes_take(in, n), n);
    h->in_len += n;
    return h->in_len == until;
}

/* Whether the input begins a TLS record. Read as a length, those bytes would be too large for a handshake message. */
static bool handshake_detect_tls(const struct handshake *h)
{
    return h->config->transport != HANDSHAKE_TLS &&
           (h->in[0] == HANDSHAKE_TLS_HELLO || h->in[0] == HANDSHAKE_TLS_ALERT) && h->in[1] == HANDSHAKE_TLS_VERSION;
}

/* Reads what a C node may add after the status not_allowed: the reason, and its enum serving_state. */
static void handshake_read_reason(struct handshake *h, mesh_bytes rest)
{
    struct cursor c = cursor_of(rest);
    const size_t len = handshake_length_bytes(h) == 4 ? cursor_u32(&c) : cursor_u16(&c);
    const mesh_bytes reason = cursor_bytes(&c, len);
    if (h->why != REFUSAL_PEER_NOT_ALLOWED || c.failed)
        return;
    if (bytes_equal_text(reason, "stls"))
        h->why = REFUSAL_NO_OWN_TLS;
    else if (bytes_equal_text(reason, "skey"))
        h->why = REFUSAL_KEY_REQUIRED;
    else if (bytes_equal_text(reason, "sin_use"))
        h->why = REFUSAL_OWN_NAME_IN_USE;
    h->peer_serving_state = handshake_read_serving_state(rest);
}

enum handshake_event handshake_feed(struct handshake *h, mesh_bytes *in, uint64_t now_ms)
{
    const size_t head = handshake_length_bytes(h);
    if (handshake_tick(h, now_ms) == HANDSHAKE_FAILED)
        return HANDSHAKE_FAILED;
    enum handshake_event event = handshake_pending_events[h->state];
    if (event != HANDSHAKE_MORE || in->len == 0)
        return event;
    if (h->in_len < head && !handshake_fill(h, in, head))
        return HANDSHAKE_MORE;
    if (handshake_detect_tls(h))
        return handshake_fail(h, REFUSAL_NO_OWN_TLS);
    const size_t len = head == 4 ? load_be32(h->in) : load_be16(h->in);
    if (len == 0 || len > HANDSHAKE_MESSAGE_MAX_BYTES)
        return handshake_fail(h, REFUSAL_LENGTH);
    if (!handshake_fill(h, in, head + len))
        return HANDSHAKE_MORE;
    h->in_len = 0;
    event = handshake_on_message(h, (mesh_bytes){h->in + head, len});
    if (event == HANDSHAKE_FAILED)
        handshake_read_reason(h, *in);
    return event;
}
