/* Lists letters: joins a page of rows with their attempt rows. See letters.h. Runs on any thread that may block. */
#include "actor/durable/delivery/letters.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <mesh/pattern.h>

#include "actor/durable/delivery/fetch_record.h"
#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/durable/rows.h"
#include "base/term/fields/fields.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/siphash.h"
#include "store/page.h"

enum {
    LETTERS_LOOKUPS_MAX = 256, /* a page ends after this many lookups, since each may be a round trip */
    LETTERS_FILTER_BYTES = 512,
};

/* The parts of the store that have letters, in the order of a listing. A cursor stores an index of this array, so new
 * parts go last. */
static const struct {
    uint8_t part;
    enum letters_kind kind;
} letters_sources[] = {{STORE_POST, LETTERS_POST},
                       {STORE_REMINDER, LETTERS_REMINDER},
                       {STORE_DEAD_LETTER, LETTERS_DEAD},
                       {STORE_CRON, LETTERS_REMINDER},
                       {STORE_FETCH, LETTERS_FETCH}};

enum { LETTERS_SOURCES = sizeof letters_sources / sizeof *letters_sources };

struct letters_scan {
    struct store *store;
    const struct letters_query *query;
    uint32_t source;
    bool started;            /* `last` is set */
    struct store_entry last; /* the row that was visited last */
    /* A Bloom filter of the receivers to which the current sender has a delayed post, and the latest one's hash. A
     * false positive only lists a post that is in transit. */
    uint8_t blocked[LETTERS_FILTER_BYTES];
    uint64_t last_blocked;
    uint32_t lookups;
    int rc;
};

const char *letters_kind_name(enum letters_kind kind)
{
    static const char *const names[LETTERS_KINDS] = {"post", "reminder", "dead", "fetch"};
    return names[kind];
}

/* ---- Attempt rows ---- */

static void letters_on_attempt(void *context, const struct store_row *row)
{
    struct letter_attempt *attempt = context, read;
    if (letter_decode_attempt(row->value, &read) == MESH_OK && read.subject == attempt->subject)
        *attempt = read;
}

/* Reads a message's attempt row. Returns false, and an empty attempt, if the message was never delayed. */
static bool letters_find_attempt(struct letters_scan *s, const struct store_id *of, enum letter_kind kind,
                                 const struct letter_ref *ref, struct letter_attempt *attempt)
{
    char space[LETTER_NAME_BYTES];
    *attempt = (struct letter_attempt){.subject = ref->subject};
    s->lookups++;
    if (s->rc == MESH_OK && ref->name.len < sizeof space)
        s->rc = store_find(s->store, of, STORE_ATTEMPT, letter_name(kind, ref->name, space), NULL, letters_on_attempt,
                           attempt);
    return attempt->history.since_ms != 0;
}

static void letters_add_attempt(struct letter *letter, const struct letter_attempt *attempt)
{
    letter->attempts = attempts_next_number(&attempt->history) - 1;
    letter->reason = mesh_str(attempt->reason);
}

/* ---- Rows ---- */

static mesh_bytes letters_number_label(mesh_bytes name, char label[LETTERS_LABEL_SIZE])
{
    snprintf(label, LETTERS_LABEL_SIZE, "%" PRIu64, posts_number_of(name));
    return mesh_str(label);
}

static void letters_report(const struct letters_scan *s, const struct letter *letter)
{
    if (s->rc == MESH_OK)
        s->query->found(s->query->context, letter);
}

static void letters_report_unreadable(const struct letters_scan *s, struct letter *letter)
{
    letter->reason = mesh_str("the row is unreadable");
    letter->payload = term_nil();
    letters_report(s, letter);
}

static void letters_report_unless_in_transit(const struct letters_scan *s, const struct letter *letter)
{
    if (s->query->is_served == NULL || !s->query->is_served(s->query->node, &letter->of))
        letters_report(s, letter);
}

static uint64_t letters_hash_id(const struct store_id *of)
{
    const mesh_bytes names[] = {of->capability, of->module, of->id};
    uint64_t hash = 0;
    for (int i = 0; i < 3; i++)
        hash = siphash13((struct siphash_key){hash, 0}, names[i].len > 0 ? names[i].data : "", names[i].len);
    return hash;
}

/* Reports a delayed post. Its failed attempts are counted at the receiver, until it is returned. */
static void letters_report_delayed_post(struct letters_scan *s, struct letter letter, uint64_t tag,
                                        const struct letter_attempt *own)
{
    char key[POSTS_KEY_BYTES], reservation[POSTS_KEY_BYTES];
    struct letter_attempt received;
    const struct store_id *of = &letter.of;
    letter.since_ms = own->history.since_ms;
    letters_add_attempt(&letter, own);
    if (own->returned != LETTER_NOT_RETURNED) {
        letter.status = "returning";
    } else if (!s->query->brief && of->capability.len + of->module.len + of->id.len + 2 <= sizeof key) {
        struct letter_ref ref = {
            STORE_ATTEMPT, {key, posts_key(key, of->capability, of->module, of->id)}, posts_number_of(letter.ref.name)};
        if (tag != 0)
            ref = (struct letter_ref){STORE_ATTEMPT, posts_reservation_name(reservation, ref.name, tag), tag};
        if (letters_find_attempt(s, &letter.to, LETTER_INCOMING, &ref, &received)) {
            letter.attempts = attempts_next_number(&received.history) - 1;
            letter.at_receiver = ref;
        }
    }
    letters_report(s, &letter);
}

static void letters_visit_post(struct letters_scan *s, const struct store_row *row, struct letter letter)
{
    char label[LETTERS_LABEL_SIZE];
    struct posts_view post;
    struct letter_attempt attempt;
    letter.label = letters_number_label(row->name, label);
    letter.status = "waiting";
    if (!letter_is_term(row->value) || posts_read(row, &post) != MESH_OK) {
        letters_report_unreadable(s, &letter);
        return;
    }
    letter.to = (struct store_id){post.capability, post.module, post.id};
    letter.payload = post.payload;
    if (posts_is_seal_number(posts_number_of(row->name))) { /* a seal is no message, so it is never stuck */
        if (s->query->is_served == NULL)
            letters_report(s, &letter);
        return;
    }
    letter.status = post.crashes == POSTS_DROPPED ? "dropping" : letter.status;
    const uint64_t receiver = letters_hash_id(&letter.to);
    uint8_t *byte = &s->blocked[receiver / 8 % LETTERS_FILTER_BYTES];
    const uint8_t bit = (uint8_t)(1 << receiver % 8);
    if (receiver != s->last_blocked && letters_find_attempt(s, &letter.of, LETTER_OUTGOING, &letter.ref, &attempt)) {
        *byte |= bit;
        s->last_blocked = receiver;
        letters_report_delayed_post(s, letter, post.tag, &attempt);
    } else if ((*byte & bit) != 0) {
        letter.reason = mesh_str("behind an earlier post");
        letters_report(s, &letter);
    } else if (post.crashes == POSTS_DROPPED) {
        letters_report(s, &letter);
    } else {
        letters_report_unless_in_transit(s, &letter);
    }
}

static void letters_visit_reminder(struct letters_scan *s, const struct store_row *row, struct letter letter)
{
    const bool dated = row->due_ms != STORE_DUE_AT_ONCE;
    struct letter_attempt attempt = {0};
    letter.label = row->name;
    letter.status = "overdue";
    letter.ref.subject = row->due_ms;
    if (!dated || !s->query->brief)
        (void)letters_find_attempt(s, &letter.of, LETTER_REMINDER, &letter.ref, &attempt);
    letters_add_attempt(&letter, &attempt);
    letter.since_ms = dated ? row->due_ms : attempt.history.since_ms;
    if (!letter_is_term(row->value) || mesh_match(((mesh_term){.data = row->value.data, .len = row->value.len}),
                                                  "{_, ~t}", &letter.payload) != MESH_OK)
        letters_report_unreadable(s, &letter);
    else if (letter.since_ms != 0)
        letters_report(s, &letter);
    else
        letters_report_unless_in_transit(s, &letter);
}

static void letters_visit_dead(struct letters_scan *s, const struct store_row *row, struct letter letter)
{
    char label[LETTERS_LABEL_SIZE];
    struct letter_dead dead;
    struct letter_attempt attempt;
    const char *name = row->name.data;
    const mesh_bytes rest = {name + (row->name.len > 0), row->name.len - (row->name.len > 0)};
    letter.label = row->name.len > 0 && name[0] == LETTER_DEAD ? letters_number_label(rest, label) : rest;
    letter.status = row->due_ms != 0 ? "retrying" : "dead";
    if (letter_decode_dead(row->value, &dead) != MESH_OK) {
        letters_report_unreadable(s, &letter);
        return;
    }
    letter.ref.subject = letter.since_ms = dead.died_ms;
    letter.attempts = dead.attempts;
    letter.reason = dead.reason;
    letter.payload = dead.info;
    if (row->due_ms != 0 && !s->query->brief && letters_find_attempt(s, &letter.of, LETTER_DEAD, &letter.ref, &attempt))
        letters_add_attempt(&letter, &attempt);
    letters_report(s, &letter);
}

/* The due time of a claimed fetch does not show that it is stuck, since a stream may stay open long after that time. */
static void letters_visit_fetch(struct letters_scan *s, const struct store_row *row, struct letter letter)
{
    struct fetch_record f;
    struct letter_attempt attempt;
    LOCAL_BUF(payload);
    letter.label = row->name;
    letter.status = "waiting";
    if (fetch_record_decode(row->value, &f) != MESH_OK) {
        letters_report_unreadable(s, &letter);
        return;
    }
    const bool is_outcome = fetch_record_has_response(&f);
    s->rc = is_outcome ? mesh_build(&payload, "{:fetched, ~b, ~t, ~t}", row->name, f.response, f.message)
                       : mesh_build(&payload, "{:fetch, ~b, ~b, ~t}", f.method,
                                    fetch_record_server(&f, &(struct web_url){0}), f.message);
    letter.fetch = &f;
    letter.payload = mesh_buf_term(&payload);
    letter.status = fetch_record_status(&f);
    letter.ref.subject = f.since_ms;
    letter.since_ms = is_outcome ? row->due_ms : f.since_ms;
    letter.attempts = (uint32_t)(f.attempts - (f.is_claimed && f.attempts > 0));
    letter.reason = f.reason;
    if ((is_outcome || f.attempt_message.len > 0) && !s->query->brief &&
        letters_find_attempt(s, &letter.of, LETTER_FETCH, &(struct letter_ref){0, row->name, row->due_ms}, &attempt))
        letters_add_attempt(&letter, &attempt);
    if (is_outcome ? row->due_ms + LETTERS_OVERDUE_MS <= s->query->now_ms : !f.is_claimed && letter.reason.len > 0)
        letters_report(s, &letter);
    else
        letters_report_unless_in_transit(s, &letter);
}

static void letters_visit(struct letters_scan *s, const struct store_entry *entry)
{
    const struct letter letter = {
        .kind = letters_sources[s->source].kind, .of = entry->of, .ref = {entry->row.part, entry->row.name, 0}};
    const struct store_id *last = &s->last.of;
    if (!bytes_equal(entry->of.id, last->id) || !bytes_equal(entry->of.module, last->module) ||
        !bytes_equal(entry->of.capability, last->capability)) {
        memset(s->blocked, 0, sizeof s->blocked);
        s->last_blocked = 0;
    }
    s->last = *entry;
    if (entry->row.value.data == NULL || rows_is_anchor(&entry->row))
        return;
    if (letter.kind == LETTERS_POST)
        letters_visit_post(s, &entry->row, letter);
    else if (letter.kind == LETTERS_REMINDER)
        letters_visit_reminder(s, &entry->row, letter);
    else if (letter.kind == LETTERS_FETCH)
        letters_visit_fetch(s, &entry->row, letter);
    else
        letters_visit_dead(s, &entry->row, letter);
}

/* ---- Pages ---- */

static int letters_read_cursor(struct letters_scan *s, mesh_term cursor)
{
    struct store_entry *e = &s->last;
    mesh_bytes blocked;
    if (cursor.len == 0 || mesh_match(cursor, "nil") == MESH_OK)
        return MESH_OK;
    if (mesh_match(cursor, "{~u, ~b, ~b, ~b, ~b, ~u, ~b, ~u}", &s->source, &e->of.capability, &e->of.module, &e->of.id,
                   &e->row.name, &e->row.due_ms, &blocked, &s->last_blocked) != MESH_OK ||
        s->source >= LETTERS_SOURCES || e->row.due_ms > INT64_MAX || blocked.len != sizeof s->blocked)
        return MESH_EBADTERM;
    e->row.part = letters_sources[s->source].part;
    memcpy(s->blocked, blocked.data, sizeof s->blocked);
    s->started = true;
    return MESH_OK;
}

static int letters_write_cursor(const struct letters_scan *s, mesh_buf *cursor)
{
    const struct store_entry *e = &s->last;
    if (s->source == LETTERS_SOURCES)
        return mesh_build(cursor, "nil");
    return mesh_build(cursor, "{~u, ~b, ~b, ~b, ~b, ~u, ~b, ~u}", s->source, e->of.capability, e->of.module, e->of.id,
                      e->row.name, e->row.due_ms, ((mesh_bytes){s->blocked, sizeof s->blocked}), s->last_blocked);
}

/* Reads the next page that is not empty, and advances s->source to its source, or to LETTERS_SOURCES. */
static int letters_read_page(struct letters_scan *s, struct store_page *page)
{
    const uint64_t now_ms = s->query->now_ms;
    const uint64_t until_ms[LETTERS_KINDS] = {now_ms, now_ms > LETTERS_OVERDUE_MS ? now_ms - LETTERS_OVERDUE_MS : 0,
                                              STORE_DUE_AT_ONCE, INT64_MAX - 1};
    for (; s->source < LETTERS_SOURCES; s->source++, s->started = false) {
        const enum letters_kind kind = letters_sources[s->source].kind;
        const struct store_rows_query query = {s->query->like, letters_sources[s->source].part, until_ms[kind],
                                               s->started ? &s->last : NULL, STORE_PAGE_ROWS};
        const int rc = (s->query->kinds >> kind & 1) != 0 ? store_list_rows(s->store, &query, page) : MESH_OK;
        if (rc != MESH_OK || page->count > 0)
            return rc;
        store_page_fini(page);
    }
    return MESH_OK;
}

int letters_list(struct store *store, const struct letters_query *query, mesh_buf *cursor)
{
    struct letters_scan s = {.store = store, .query = query};
    struct store_page page = {0};
    LOCAL_BUF(previous); /* a copy of the cursor, into which s.last points */
    s.rc = mesh_buf_append(&previous, cursor->data, cursor->len);
    if (s.rc == MESH_OK)
        s.rc = letters_read_cursor(&s, mesh_buf_term(&previous));
    if (s.rc == MESH_OK)
        s.rc = letters_read_page(&s, &page);
    for (uint32_t i = 0; i < page.count && s.rc == MESH_OK && s.lookups < LETTERS_LOOKUPS_MAX; i++)
        letters_visit(&s, &page.entries[i]);
    if (s.rc == MESH_OK)
        s.rc = letters_write_cursor(&s, cursor);
    store_page_fini(&page);
    return s.rc;
}

/* ---- The letters of a method ---- */

struct letters_search {
    mesh_bytes module, method;
    bool found;
};

bool letters_read_method(mesh_term message, mesh_bytes *name)
{
    mesh_reader r = mesh_reader_of(message);
    if (mesh_read_tuple(&r, &(uint32_t){0}) != MESH_OK)
        (void)mesh_read_list(&r, &(uint32_t){0});
    return fields_read_name(&r, name);
}

static void letters_match_method(void *context, const struct letter *letter)
{
    struct letters_search *search = context;
    mesh_bytes module = letter->kind == LETTERS_POST ? letter->to.module : letter->of.module, name;
    mesh_term message = letter->payload;
    if (letter->kind == LETTERS_DEAD &&
        mesh_match(message, "{:cast, {_, ~b, _}, ~t, _}", &module, &message) != MESH_OK &&
        mesh_match(message, "{:reminder, _, _, _, ~t}", &message) != MESH_OK &&
        mesh_match(message, "{:fetched, _, _, ~t}", &message) != MESH_OK)
        (void)mesh_match(message, "{:returned, _, {_, ~b, _}, ~t}", &module, &message);
    for (unsigned i = 0; i < (letter->fetch != NULL ? FETCH_MESSAGE_COUNT : 1) && bytes_equal(module, search->module);
         i++)
        if (letters_read_method(letter->fetch != NULL ? FETCH_MESSAGES(letter->fetch)[i] : message, &name))
            search->found = search->found || bytes_equal(name, search->method);
}

bool letters_may_call(struct store *store, const char *module, mesh_bytes method)
{
    struct letters_search search = {mesh_str(module), method, false};
    struct letters_query query = {
        .brief = true, .now_ms = INT64_MAX - 1, .found = letters_match_method, .context = &search};
    LOCAL_BUF(cursor);
    for (unsigned kind = 0, pages = 0; kind < LETTERS_KINDS; pages++) {
        query.kinds = 1U << kind;
        query.like.module = kind == LETTERS_REMINDER || kind == LETTERS_FETCH ? search.module : (mesh_bytes){NULL, 0};
        if (pages == LETTERS_SEARCH_PAGES || letters_list(store, &query, &cursor) != MESH_OK || search.found)
            return true;
        kind += mesh_match(mesh_buf_term(&cursor), "nil") == MESH_OK;
    }
    return false;
}

/* ---- Terms ---- */

static int letters_build_ref(const struct letter_ref *ref, mesh_buf *out)
{
    return ref->name.data != NULL ? mesh_build(out, "{~u, ~b, ~u}", (uint32_t)ref->part, ref->name, ref->subject)
                                  : mesh_put_nil(out);
}

int letters_build(const struct letter *l, uint64_t now_ms, mesh_buf *out)
{
    LOCAL_BUF(age);
    LOCAL_BUF(to);
    LOCAL_BUF(ref);
    LOCAL_BUF(at_receiver);
    int rc = l->since_ms != 0 ? mesh_put_uint(&age, letters_age_ms(l, now_ms)) : mesh_put_nil(&age);
    if (rc == MESH_OK && l->to.capability.data != NULL)
        rc = mesh_build(&to, "%{capability: ~b, module: ~b, id: ~b}", l->to.capability, l->to.module, l->to.id);
    else if (rc == MESH_OK)
        rc = mesh_put_nil(&to);
    rc = rc ? rc : letters_build_ref(&l->ref, &ref);
    rc = rc ? rc : letters_build_ref(&l->at_receiver, &at_receiver);
    return rc ? rc
              : mesh_build(out,
                           "%{kind: ~a, capability: ~b, module: ~b, id: ~b, name: ~b, status: ~a, age_ms: ~t, "
                           "attempts: ~u, reason: ~b, to: ~t, payload: ~t, ref: ~t, receiver_ref: ~t}",
                           letters_kind_name(l->kind), l->of.capability, l->of.module, l->of.id, l->label, l->status,
                           mesh_buf_term(&age), l->attempts, l->reason, mesh_buf_term(&to), l->payload,
                           mesh_buf_term(&ref), mesh_buf_term(&at_receiver));
}
