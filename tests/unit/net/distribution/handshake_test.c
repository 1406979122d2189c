/* Tests of the distribution handshake in both roles, against exchanges recorded from a BEAM and invalid messages. */
#include "net/distribution/codec/handshake.h"

#include "net/distribution/codec/cursor.h"
#include "net/distribution/codec/flags.h"
#include "unit/net/distribution/recorded.h"

enum { TAKEN_MAX = 16 };

static uint32_t taken[TAKEN_MAX]; /* The challenges whose answers are outstanding. */
static unsigned taken_count;

static bool is_taken(void *context, uint32_t challenge)
{
    (void)context;
    for (unsigned i = 0; i < taken_count; i++)
        if (taken[i] == challenge)
            return true;
    return false;
}

static struct handshake_config config_of(const char *name, const char *cookie, uint32_t creation)
{
    return (struct handshake_config){.name = mesh_str(name),
                                     .cookie = mesh_str(cookie),
                                     .flags = DIST_OFFERED,
                                     .creation = creation,
                                     .outstanding = is_taken};
}

/* Feeds bytes to the handshake until they run out or it ends. It answers each event as a node without other
 * connections. */
static enum handshake_event feed(struct handshake *h, mesh_bytes in)
{
    enum handshake_event event = HANDSHAKE_MORE;
    do {
        event = handshake_feed(h, &in, 1);
        if (event == HANDSHAKE_NAMED)
            event = handshake_answer(h, HANDSHAKE_OK);
        else if (event == HANDSHAKE_MUST_CONFIRM)
            event = handshake_confirm(h, true);
        else if (event == HANDSHAKE_AUTHENTICATED)
            event = handshake_finish(h);
    } while (event == HANDSHAKE_MORE && in.len > 0);
    return event;
}

static void assert_output(struct handshake *h, const mesh_buf *wanted)
{
    mesh_bytes out = handshake_output(h);
    assert_int_equal(out.len, wanted->len);
    assert_memory_equal(out.data, wanted->data, wanted->len);
}

/* A recorded handshake: its section of the recording, whether this node dials, this node's challenge, and the
 * result. */
struct told {
    const char *section;
    bool dialling;
    uint32_t challenge;
    enum handshake_event end;
};

static const struct told told[] = {
    {"a BEAM dials and pings", false, 0xFEDCBA98, HANDSHAKE_DONE},
    {"a BEAM dials with another cookie", false, 0x12345678, HANDSHAKE_FAILED},
    {"dialling a BEAM", true, 0x3456789A, HANDSHAKE_DONE},
    {"dialling a BEAM that has a connection", true, 0x456789AB, HANDSHAKE_DONE},
    {"dialling a BEAM with another cookie", true, 0x23456789, HANDSHAKE_MORE},
};
enum { TOLD = sizeof told / sizeof *told };

static uint32_t recorded_creation(const struct recording *all)
{
    size_t at = 0;
    const struct recorded *dial = recorded_next(all, &at, "dialling a BEAM", "hs>");
    const uint8_t *p = dial->bytes.data + 2 + 9;
    return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | p[3];
}

static void start(struct handshake *h, const struct handshake_config *config, const struct told *t)
{
    if (t->dialling)
        assert_int_equal(handshake_dial(h, config, mesh_str("va@127.0.0.1"), t->challenge, 0), HANDSHAKE_MORE);
    else
        handshake_accept(h, config, t->challenge, 0);
}

TEST(beam_messages_get_the_recorded_replies)
{
    struct recording all = recorded_all();
    const struct handshake_config config = config_of("n@127.0.0.1", "mesh", recorded_creation(&all));
    for (size_t i = 0; i < TOLD; i++) {
        struct handshake h;
        enum handshake_event event = HANDSHAKE_MORE;
        start(&h, &config, &told[i]);
        for (size_t at = 0; at < all.count; at++) {
            const struct recorded *e = &all.list[at];
            if (strcmp(e->section, told[i].section) != 0 || strncmp(e->who, "hs", 2) != 0)
                continue;
            if (strcmp(e->who, "hs<") == 0) {
                assert_int_equal(handshake_output(&h).len, 0);
                event = feed(&h, mesh_buf_bytes(&e->bytes));
                continue;
            }
            /* Messages that this node sends together are consecutive entries of the recording. */
            mesh_buf sent;
            mesh_buf_init(&sent);
            assert_int_equal(mesh_buf_append(&sent, e->bytes.data, e->bytes.len), MESH_OK);
            while (at + 1 < all.count && strcmp(all.list[at + 1].who, "hs>") == 0) {
                const mesh_buf *more = &all.list[++at].bytes;
                assert_int_equal(mesh_buf_append(&sent, more->data, more->len), MESH_OK);
            }
            assert_output(&h, &sent);
            mesh_buf_fini(&sent);
        }
        assert_int_equal(event, told[i].end);
        if (event == HANDSHAKE_DONE) {
            assert_string_equal(h.peer, "va@127.0.0.1");
            assert_true(h.peer_flags == UINT64_C(0xD07DF7FBD));
            assert_true(h.flags == DIST_OFFERED);
            assert_true(h.peer_creation > 3);
        }
        assert_int_equal(h.why, event == HANDSHAKE_FAILED ? REFUSAL_DIGEST : REFUSAL_NONE);
    }
    recorded_free(&all);
}

/* Concatenates in `out` all handshake bytes that the peer sends in a section of the recording. */
static void all_said(const struct recording *all, const char *section, mesh_buf *out)
{
    size_t at = 0;
    mesh_buf_clear(out);
    for (const struct recorded *e; (e = recorded_next(all, &at, section, "hs<"));)
        assert_int_equal(mesh_buf_append(out, e->bytes.data, e->bytes.len), MESH_OK);
}

TEST(any_change_is_refused_or_harmless)
{
    struct recording all = recorded_all();
    const struct handshake_config config = config_of("n@127.0.0.1", "mesh", recorded_creation(&all));
    mesh_buf said;
    unsigned refused = 0;
    mesh_buf_init(&said);
    for (size_t i = 0; i < TOLD; i++) {
        if (told[i].end != HANDSHAKE_DONE)
            continue;
        all_said(&all, told[i].section, &said);
        for (size_t len = 0; len < said.len; len++) {
            struct handshake h;
            uint8_t *cut = exact_copy(said.data, len);
            start(&h, &config, &told[i]);
            assert_int_equal(feed(&h, (mesh_bytes){cut, len}), HANDSHAKE_MORE);
            assert_int_equal(handshake_tick(&h, HANDSHAKE_TIMEOUT_MS), HANDSHAKE_FAILED);
            assert_int_equal(h.why, REFUSAL_TIMEOUT);
            free(cut);
        }
        for (size_t k = 0; k < 256 * said.len; k++) {
            struct handshake h;
            uint8_t *changed = exact_copy(said.data, said.len);
            bool same = changed[k / 256] == (uint8_t)k;
            changed[k / 256] = (uint8_t)k;
            start(&h, &config, &told[i]);
            enum handshake_event event = feed(&h, (mesh_bytes){changed, said.len});
            assert_true(event == HANDSHAKE_FAILED || event == HANDSHAKE_MORE || event == HANDSHAKE_DONE);
            assert_int_equal(h.why != REFUSAL_NONE, event == HANDSHAKE_FAILED);
            assert_true(!same || event == HANDSHAKE_DONE);
            refused += event == HANDSHAKE_FAILED;
            free(changed);
        }
    }
    assert_true(refused > 10000);
    mesh_buf_fini(&said);
    recorded_free(&all);
}

/* ---- two Mesh nodes ---- */

struct pair {
    struct handshake_config a_config, b_config;
    struct handshake a, b; /* Node a dials node b. */
};

static void setup_within(bool tls, struct pair *p, const char *cookie_a, const char *cookie_b)
{
    taken_count = 0;
    p->a_config = config_of("a@h", cookie_a, 5);
    p->b_config = config_of("b@h", cookie_b, 6);
    p->a_config.transport = p->b_config.transport = tls ? HANDSHAKE_TLS : HANDSHAKE_PLAIN;
    handshake_accept(&p->b, &p->b_config, 222, 0);
    assert_int_equal(handshake_dial(&p->a, &p->a_config, mesh_str("b@h"), 111, 0), HANDSHAKE_MORE);
}

static void setup(struct pair *p, const char *cookie_a, const char *cookie_b)
{
    setup_within(false, p, cookie_a, cookie_b);
}

/* Feeds the output of `from` to `to`, and returns the event that results at `to`. */
static enum handshake_event say(struct handshake *from, struct handshake *to)
{
    mesh_bytes out = handshake_output(from);
    return handshake_feed(to, &out, 1);
}

TEST(two_mesh_nodes_complete_the_handshake)
{
    static const enum handshake_status statuses[] = {HANDSHAKE_OK, HANDSHAKE_OK_SIMULTANEOUS, HANDSHAKE_ALIVE};
    for (unsigned j = 0; j < 6; j++) {
        const unsigned i = j % 3;
        struct pair p;
        setup_within(j >= 3, &p, "c", "c");
        assert_int_equal(say(&p.a, &p.b), HANDSHAKE_NAMED);
        assert_string_equal(p.b.peer, "a@h");
        mesh_bytes early = mesh_str("more");
        /* No input is consumed before handshake_answer. */
        assert_int_equal(handshake_feed(&p.b, &early, 1), HANDSHAKE_NAMED);
        assert_int_equal(early.len, 4);
        assert_int_equal(handshake_answer(&p.b, statuses[i]), HANDSHAKE_MORE);
        if (statuses[i] == HANDSHAKE_ALIVE) {
            assert_int_equal(say(&p.b, &p.a), HANDSHAKE_MUST_CONFIRM);
            assert_int_equal(handshake_confirm(&p.a, true), HANDSHAKE_MORE);
            assert_int_equal(say(&p.a, &p.b), HANDSHAKE_MORE);
            assert_int_equal(say(&p.b, &p.a), HANDSHAKE_MORE);
        } else {
            mesh_bytes out = handshake_output(&p.b);
            assert_int_equal(handshake_feed(&p.a, &out, 1), HANDSHAKE_MORE);
            assert_int_equal(handshake_feed(&p.a, &out, 1), HANDSHAKE_MORE);
            assert_int_equal(out.len, 0);
        }
        assert_int_equal(say(&p.a, &p.b), HANDSHAKE_AUTHENTICATED);
        /* Node b sends nothing before it has closed any old connection. */
        assert_int_equal(handshake_output(&p.b).len, 0);
        assert_int_equal(handshake_finish(&p.b), HANDSHAKE_DONE);
        assert_int_equal(say(&p.b, &p.a), HANDSHAKE_AUTHENTICATED);
        assert_int_equal(handshake_finish(&p.a), HANDSHAKE_DONE);
        mesh_bytes packets = {"\0\0\0\0", 4};
        assert_int_equal(handshake_feed(&p.a, &packets, 1), HANDSHAKE_DONE);
        assert_int_equal(packets.len, 4);
        assert_int_equal(p.a.peer_creation, 6);
        assert_int_equal(p.b.peer_creation, 5);
        assert_int_equal(handshake_tick(&p.a, UINT64_MAX), HANDSHAKE_MORE);
    }
}

TEST(a_refusing_status_fails_both_sides)
{
    static const struct {
        enum handshake_status status;
        enum refusal here, there;
    } cases[] = {
        {HANDSHAKE_NOK, REFUSAL_SUPERSEDED, REFUSAL_PEER_NOK},
        {HANDSHAKE_NOT_ALLOWED, REFUSAL_FORBIDDEN, REFUSAL_PEER_NOT_ALLOWED},
        {HANDSHAKE_NAME_IN_USE, REFUSAL_NAME_IN_USE, REFUSAL_OWN_NAME_IN_USE},
    };
    for (unsigned j = 0; j < 6; j++) {
        const unsigned i = j % 3;
        struct pair p;
        setup_within(j >= 3, &p, "c", "c");
        say(&p.a, &p.b);
        assert_int_equal(handshake_answer(&p.b, cases[i].status), HANDSHAKE_FAILED);
        assert_int_equal(p.b.why, cases[i].here);
        assert_int_equal(say(&p.b, &p.a), HANDSHAKE_FAILED);
        assert_int_equal(p.a.why, cases[i].there);
    }
    struct pair p;
    setup(&p, "c", "c");
    say(&p.a, &p.b);
    assert_int_equal(handshake_answer(&p.b, HANDSHAKE_ALIVE), HANDSHAKE_MORE);
    assert_int_equal(say(&p.b, &p.a), HANDSHAKE_MUST_CONFIRM);
    assert_int_equal(handshake_confirm(&p.a, false), HANDSHAKE_FAILED);
    assert_int_equal(p.a.why, REFUSAL_SUPERSEDED);
    assert_int_equal(say(&p.a, &p.b), HANDSHAKE_FAILED);
    assert_int_equal(p.b.why, REFUSAL_PEER_GAVE_UP);
}

TEST(a_wrong_cookie_is_detected)
{
    struct pair p;
    setup(&p, "c", "d");
    say(&p.a, &p.b);
    assert_int_equal(handshake_answer(&p.b, HANDSHAKE_OK), HANDSHAKE_MORE);
    mesh_bytes out = handshake_output(&p.b);
    assert_int_equal(feed(&p.a, out), HANDSHAKE_MORE);
    assert_int_equal(say(&p.a, &p.b), HANDSHAKE_FAILED);
    assert_int_equal(p.b.why, REFUSAL_DIGEST);
    assert_int_equal(handshake_output(&p.b).len, 0);
}

TEST(an_invalid_name_is_not_dialled)
{
    struct pair p;
    setup(&p, "c", "c");
    assert_int_equal(handshake_dial(&p.a, &p.a_config, mesh_str("a"), 1, 0), HANDSHAKE_FAILED);
    assert_int_equal(p.a.why, REFUSAL_NAME);
    assert_int_equal(handshake_output(&p.a).len, 0);
}

/* An attacker dials b and is dialled by b at the same time, in order to make b answer its own challenge. */
TEST(a_reflected_challenge_is_refused)
{
    struct handshake_config config = config_of("b@h", "secret", 6);
    struct handshake in, out;
    const uint32_t asked = 222;
    taken_count = 0;
    taken[taken_count++] = asked;
    handshake_accept(&in, &config, asked, 0);
    assert_int_equal(handshake_dial(&out, &config, mesh_str("x@h"), 333, 0), HANDSHAKE_MORE);
    uint8_t said[2 + 3 + 2 + 22] = {0, 3, 's', 'o', 'k', 0, 22, 'N'};
    const uint64_t flags = DIST_OFFERED;
    for (int i = 0; i < 8; i++)
        said[8 + i] = (uint8_t)(flags >> (56 - 8 * i));
    said[19] = 222;
    said[23] = 1;
    said[25] = 3;
    said[26] = 'x';
    said[27] = '@';
    said[28] = 'h';
    handshake_output(&out);
    assert_int_equal(feed(&out, (mesh_bytes){said, sizeof said}), HANDSHAKE_FAILED);
    assert_int_equal(out.why, REFUSAL_REFLECTED);
    assert_int_equal(handshake_output(&out).len, 0);
    /* A handshake never answers its own challenge either, even if the caller does not list it as outstanding. */
    taken_count = 0;
    assert_int_equal(handshake_dial(&out, &config, mesh_str("x@h"), asked, 0), HANDSHAKE_MORE);
    assert_int_equal(feed(&out, (mesh_bytes){said, sizeof said}), HANDSHAKE_FAILED);
    assert_int_equal(out.why, REFUSAL_REFLECTED);
    /* Any other challenge is answered. */
    assert_int_equal(handshake_dial(&out, &config, mesh_str("x@h"), 444, 0), HANDSHAKE_MORE);
    handshake_output(&out);
    assert_int_equal(feed(&out, (mesh_bytes){said, sizeof said}), HANDSHAKE_MORE);
    assert_int_equal(handshake_output(&out).len, 23);
}

/* Dials a peer that sends `challenge`, while this node awaits the answer to `outstanding` on another connection. */
static enum refusal answer_with(const char *cookie, bool old, uint32_t challenge, uint32_t outstanding)
{
    struct handshake_config config = config_of("b@h", cookie, 6), of_peer = config_of("x@h", "other", 7);
    struct handshake out, peer;
    config.old_cookie = mesh_str("secret");
    taken_count = 0;
    handshake_accept(&peer, &of_peer, challenge, 0);
    assert_int_equal(handshake_dial(&out, &config, mesh_str("x@h"), 1, 0), HANDSHAKE_MORE);
    out.old_cookie = old;
    assert_int_equal(feed(&peer, handshake_output(&out)), HANDSHAKE_MORE);
    taken[taken_count++] = outstanding;
    (void)feed(&out, handshake_output(&peer));
    taken_count = 0;
    return out.why;
}

/* A digest covers the cookie followed by the challenge, so "secret2" with 345 gives the same as "secret" with 2345. */
TEST(a_challenge_cannot_be_reflected_through_the_other_cookie)
{
    assert_int_equal(answer_with("secret2", false, 345, 2345), REFUSAL_REFLECTED);
    assert_int_equal(answer_with("secret2", true, 2345, 345), REFUSAL_REFLECTED);
    assert_int_equal(answer_with("secret429", false, 4967295, UINT32_MAX), REFUSAL_REFLECTED);
    assert_int_equal(answer_with("secret429", false, 4967296, 0), REFUSAL_NONE);
    assert_int_equal(answer_with("secret2", false, 345, 3345), REFUSAL_NONE);
    assert_int_equal(answer_with("secret2", true, 3345, 345), REFUSAL_NONE);
    assert_int_equal(answer_with("secret-2", false, 345, 2345), REFUSAL_NONE);
    assert_int_equal(answer_with("public2", false, 345, 2345), REFUSAL_NONE);
}

/* ---- one message, made by hand ----------------------------------------------------------------------------------- */

struct made {
    uint8_t bytes[70000];
    size_t len;
};

/* Builds the first message of a dialling node, with its flags, its name, and `behind` further bytes. */
static void make_name(struct made *m, char tag, uint64_t flags, mesh_bytes name, size_t behind)
{
    size_t len = 15 + name.len + behind;
    memset(m->bytes, 0, sizeof m->bytes);
    m->bytes[0] = (uint8_t)(len >> 8);
    m->bytes[1] = (uint8_t)len;
    m->bytes[2] = (uint8_t)tag;
    for (int i = 0; i < 8; i++)
        m->bytes[3 + i] = (uint8_t)(flags >> (56 - 8 * i));
    m->bytes[14] = 9;
    m->bytes[15] = (uint8_t)(name.len >> 8);
    m->bytes[16] = (uint8_t)name.len;
    memcpy(m->bytes + 17, name.data, name.len);
    m->len = 2 + len;
}

static enum refusal judge(const struct made *m)
{
    const struct handshake_config config = config_of("b@h", "c", 6);
    struct handshake h;
    mesh_bytes in = {m->bytes, m->len};
    handshake_accept(&h, &config, 1, 0);
    enum handshake_event event = handshake_feed(&h, &in, 0);
    assert_int_equal(event, h.why ? HANDSHAKE_FAILED : HANDSHAKE_NAMED);
    return h.why;
}

TEST(first_messages_are_validated)
{
    static struct made m;
    static char long_name[60000];
    make_name(&m, 'N', DIST_OFFERED, mesh_str("a@h"), 0);
    assert_int_equal(judge(&m), REFUSAL_NONE);
    make_name(&m, 'N', DIST_OFFERED, mesh_str("a@h"), 700); /* Later versions may append fields. */
    assert_int_equal(judge(&m), REFUSAL_NONE);
    make_name(&m, 'N', DIST_OFFERED | UINT64_C(1) << 63, mesh_str("a@h"), 0);
    assert_int_equal(judge(&m), REFUSAL_NONE);
    make_name(&m, 'N', DIST_MANDATORY_25_DIGEST | DIST_MANDATORY_26 | DIST_FRAGMENTS, mesh_str("a@h"), 0);
    assert_int_equal(judge(&m), REFUSAL_NONE);
    make_name(&m, 'n', DIST_OFFERED, mesh_str("a@h"), 0);
    assert_int_equal(judge(&m), REFUSAL_OLD_HANDSHAKE);
    make_name(&m, 'r', DIST_OFFERED, mesh_str("a@h"), 0);
    assert_int_equal(judge(&m), REFUSAL_UNEXPECTED);
    memset(long_name, 'x', sizeof long_name);
    long_name[1] = '@';
    make_name(&m, 'N', DIST_OFFERED, (mesh_bytes){long_name, sizeof long_name}, 0);
    assert_int_equal(judge(&m), REFUSAL_LENGTH);
    make_name(&m, 'N', DIST_OFFERED, (mesh_bytes){long_name, 256}, 0);
    assert_int_equal(judge(&m), REFUSAL_NAME);
    make_name(&m, 'N', DIST_OFFERED, mesh_str("a@h\n"), 0);
    assert_int_equal(judge(&m), REFUSAL_NAME);
    make_name(&m, 'N', DIST_OFFERED, mesh_str("ah"), 0);
    assert_int_equal(judge(&m), REFUSAL_NAME);
    make_name(&m, 'N', DIST_OFFERED, mesh_str("a@h"), 0);
    m.bytes[16] = 4; /* The name's length now exceeds the message. */
    assert_int_equal(judge(&m), REFUSAL_MALFORMED);
    m.len = 2;
    m.bytes[0] = m.bytes[1] = 0;
    assert_int_equal(judge(&m), REFUSAL_LENGTH);
}

TEST(each_mandatory_flag_is_required)
{
    static struct made m;
    const uint64_t digest = DIST_MANDATORY_25_DIGEST;
    for (int bit = 0; bit < 64; bit++) {
        uint64_t flag = UINT64_C(1) << bit;
        make_name(&m, 'N', DIST_OFFERED & ~digest & ~flag, mesh_str("a@h"), 0);
        assert_int_equal(judge(&m), flag & DIST_REQUIRED ? REFUSAL_FLAGS : REFUSAL_NONE);
    }
    assert_true(flags_negotiate(DIST_OFFERED, UINT64_MAX) == DIST_OFFERED);
    /* The atom cache is used only with BEAM nodes. */
    const uint64_t ours = DIST_OFFERED | DIST_HDR_ATOM_CACHE | DIST_MESH;
    assert_true(flags_negotiate(ours, DIST_OFFERED | DIST_HDR_ATOM_CACHE) == (DIST_OFFERED | DIST_HDR_ATOM_CACHE));
    assert_true(flags_negotiate(ours, DIST_OFFERED) == DIST_OFFERED);
    assert_true(flags_negotiate(ours, ours) == (DIST_OFFERED | DIST_MESH));
    /* The compact format is used only between visible C nodes that both offer it. */
    const uint64_t briefs = ours | DIST_COMPACT;
    assert_true(flags_negotiate(briefs, briefs) & DIST_COMPACT);
    assert_false(flags_negotiate(briefs, briefs & ~DIST_COMPACT) & DIST_COMPACT);
    assert_false(flags_negotiate(briefs, briefs & ~DIST_MESH) & DIST_COMPACT);
    assert_false(flags_negotiate(briefs, briefs & ~DIST_PUBLISHED) & DIST_COMPACT);
    assert_true(flags_negotiate(DIST_OFFERED, digest) == (DIST_MANDATORY_25 | digest));
}

TEST(beam_names_are_latin_1)
{
    static struct made m;
    const struct handshake_config config = config_of("b@\xc3\xbc", "c", 6);
    for (int ours = 0; ours < 2; ours++) {
        struct handshake h;
        make_name(&m, 'N', DIST_OFFERED | (ours ? DIST_MESH : 0), mesh_str(ours ? "a@h\xc3\xb6" : "a@h\xf6"), 0);
        mesh_bytes in = {m.bytes, m.len};
        handshake_accept(&h, &config, 1, 0);
        assert_int_equal(handshake_feed(&h, &in, 0), HANDSHAKE_NAMED);
        assert_string_equal(h.peer, "a@h\xc3\xb6");
        assert_int_equal(handshake_answer(&h, HANDSHAKE_OK), HANDSHAKE_MORE);
        const mesh_bytes out = handshake_output(&h);
        const mesh_bytes wanted = mesh_str(ours ? "b@\xc3\xbc" : "b@\xfc");
        assert_memory_equal((const uint8_t *)out.data + out.len - wanted.len, wanted.data, wanted.len);
        assert_int_equal(((const uint8_t *)out.data)[out.len - wanted.len - 1], wanted.len);
    }
    static char long_name[NAME_MAX_BYTES];
    memset(long_name, 0xf6, sizeof long_name);
    long_name[1] = '@';
    make_name(&m, 'N', DIST_OFFERED, (mesh_bytes){long_name, sizeof long_name}, 0);
    assert_int_equal(judge(&m), REFUSAL_NAME);
}

/* The peer dials like `erl -sname undefined`: it sends only its host, with a flag that asks for a name. */
TEST(a_nameless_peer_is_assigned_a_name)
{
    static struct made m;
    const struct handshake_config config = config_of("b@h", "c", 6);
    char last[NAME_MAX_BYTES + 1] = "";
    make_name(&m, 'N', (DIST_OFFERED & ~DIST_PUBLISHED) | DIST_NAME_ME, mesh_str("host"), 0);
    for (int i = 0; i < 2; i++) {
        struct handshake h;
        mesh_bytes in = {m.bytes, m.len};
        handshake_accept(&h, &config, 1, 0);
        assert_int_equal(handshake_feed(&h, &in, 0), HANDSHAKE_NAMED);
        assert_true(names_valid_node(mesh_str(h.peer)));
        assert_string_equal(strchr(h.peer, '@'), "@host");
        assert_string_not_equal(h.peer, last);
        memcpy(last, h.peer, sizeof last);
        assert_int_equal(handshake_answer(&h, HANDSHAKE_OK), HANDSHAKE_MORE);
        const mesh_bytes out = handshake_output(&h);
        const uint8_t *said = out.data;
        const size_t len = strlen(h.peer);
        assert_int_equal(said[1], 7 + 2 + len + 4);
        assert_memory_equal(said + 2, "snamed:", 7);
        assert_int_equal(said[10], len);
        assert_memory_equal(said + 11, h.peer, len);
        assert_int_equal(load_be32(said + 11 + len), h.peer_creation);
        assert_int_not_equal(h.peer_creation, 0);
        assert_int_equal(said[11 + len + 4 + 2], 'N');
        /* Without this flag, the peer would not take the name. */
        assert_true(load_be64(said + 11 + len + 4 + 3) & DIST_NAME_ME);
        assert_false(h.flags & DIST_PUBLISHED);
    }
    make_name(&m, 'N', DIST_OFFERED | DIST_NAME_ME, mesh_str("a@h"), 0);
    assert_int_equal(judge(&m), REFUSAL_NAME);
    static char long_host[250];
    memset(long_host, 'x', sizeof long_host);
    make_name(&m, 'N', DIST_OFFERED | DIST_NAME_ME, (mesh_bytes){long_host, sizeof long_host}, 0);
    assert_int_equal(judge(&m), REFUSAL_NAME);
}

TEST(messages_out_of_order_are_refused)
{
    static const uint8_t tags[] = {'N', 'n', 's', 'r', 'a', 'x', 0};
    for (size_t i = 0; i < sizeof tags; i++) {
        uint8_t message[40] = {0, 38, tags[i]};
        struct pair p;
        setup(&p, "c", "c");
        /* Node a expects a status message. */
        enum handshake_event event = feed(&p.a, (mesh_bytes){message, sizeof message});
        assert_int_equal(event, HANDSHAKE_FAILED);
        assert_int_equal(p.a.why, tags[i] == 's' ? REFUSAL_STATUS : REFUSAL_UNEXPECTED);
        setup(&p, "c", "c");
        say(&p.a, &p.b);
        handshake_answer(&p.b, HANDSHAKE_OK);
        /* Node b expects the challenge reply, 'r'. */
        assert_int_equal(feed(&p.b, (mesh_bytes){message, sizeof message}), HANDSHAKE_FAILED);
        assert_int_equal(p.b.why, tags[i] == 'r' ? REFUSAL_MALFORMED : REFUSAL_UNEXPECTED);
        mesh_bytes more = mesh_str("more");
        assert_int_equal(handshake_feed(&p.b, &more, 1), HANDSHAKE_FAILED); /* A failed handshake stays failed. */
    }
}

TEST(a_peer_with_a_different_name_is_refused)
{
    struct pair p;
    setup(&p, "c", "c");
    assert_int_equal(handshake_dial(&p.a, &p.a_config, mesh_str("c@h"), 111, 0), HANDSHAKE_MORE);
    say(&p.a, &p.b);
    handshake_answer(&p.b, HANDSHAKE_OK);
    mesh_bytes out = handshake_output(&p.b);
    assert_int_equal(feed(&p.a, out), HANDSHAKE_FAILED);
    assert_int_equal(p.a.why, REFUSAL_OTHER_NAME);
    assert_int_equal(handshake_output(&p.a).len, 0);
}

TEST(the_deadline_covers_the_whole_handshake)
{
    struct pair p;
    setup(&p, "c", "c");
    mesh_bytes out = handshake_output(&p.a);
    const uint8_t *bytes = out.data;
    for (uint64_t now = 0; now < HANDSHAKE_TIMEOUT_MS; now += 1000) { /* The peer sends one byte per second. */
        mesh_bytes drip = {bytes + now / 1000, 1};
        assert_int_equal(handshake_feed(&p.b, &drip, now), HANDSHAKE_MORE);
    }
    mesh_bytes last = {bytes, 1};
    assert_int_equal(handshake_feed(&p.b, &last, HANDSHAKE_TIMEOUT_MS), HANDSHAKE_FAILED);
    assert_int_equal(p.b.why, REFUSAL_TIMEOUT);
    assert_int_equal(handshake_output(&p.b).len, 0);
}

/* A dialler without TLS learns which kind of TLS the peer requires. A BEAM node sends only the first status,
 * not_allowed. */
TEST(a_demand_for_tls_is_understood)
{
    static const struct {
        mesh_bytes answer;
        enum refusal why;
    } cases[] = {
        {{"\25\3\3\0\2\2\106", 7}, REFUSAL_NO_OWN_TLS},
        {{"\0\14snot_allowed", 14}, REFUSAL_PEER_NOT_ALLOWED},
        {{"\0\14snot_allowed\0\4stls", 20}, REFUSAL_NO_OWN_TLS},
        {{"\0\14snot_allowed\0\4skey", 20}, REFUSAL_KEY_REQUIRED},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct pair p;
        setup(&p, "c", "c");
        (void)handshake_output(&p.a);
        assert_int_equal(feed(&p.a, cases[i].answer), HANDSHAKE_FAILED);
        assert_int_equal(p.a.why, cases[i].why);
        assert_int_equal(handshake_output(&p.a).len, 0);
    }
}
