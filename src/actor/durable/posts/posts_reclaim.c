/* Reclaiming the rows of forgotten senders: see posts_reclaim.h. It runs on the caller's thread.
 *
 * Marks are stored under their receivers, so the first pass scans the whole store. The second scans the senders. */
#include "actor/durable/posts/posts_reclaim.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/durable/stored_edits.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/reason.h"
#include "store/engine.h"
#include "store/scan.h"

/* An edit deletes a process that it empties only if it has loaded all its rows, so a page is smaller than a load. */
enum { RECLAIM_PAGE_ROWS = STORE_MARKS_LOADED / 2, RECLAIM_TIMEOUT_MS = 60000 };

struct reclaim {
    struct store *store;
    struct posts_reclaim_request *request;
    mesh_reason *why;
    struct store_page doomed;                         /* rows to delete; those of one process are adjacent */
    struct store_version versions[RECLAIM_PAGE_ROWS]; /* for each row in `doomed`, the version of its process */
    struct store_version version; /* the current process's version, as scanned or as this run has saved it */
    bool is_finished;             /* second pass: the current process has neither a state nor a post */
};

static void reclaim_begin_page(struct reclaim *r)
{
    r->doomed = (struct store_page){.entries = must_calloc(RECLAIM_PAGE_ROWS, sizeof *r->doomed.entries),
                                    .limit = RECLAIM_PAGE_ROWS};
}

/* Deletes the collected rows, with one edit for each process. */
static int reclaim_save(struct reclaim *r)
{
    struct stored_edit *edits = must_calloc(r->doomed.count, sizeof *edits);
    size_t count = 0;
    for (size_t i = 0; i < r->doomed.count; i++) {
        const struct store_entry *e = &r->doomed.entries[i];
        if (count == 0 || !store_id_matches(&e->of, &edits[count - 1].of))
            edits[count++] =
                (struct stored_edit){.of = e->of, .keeps_state = true, .deleted = e, .version = &r->versions[i]};
        edits[count - 1].deleted_count++;
    }
    const uint64_t until_ns = clock_now_ns() + RECLAIM_TIMEOUT_MS * UINT64_C(1000000);
    const int rc = stored_edits_run(r->store, edits, count, until_ns);
    r->version = *edits[count - 1].version; /* the rows of the last process may continue on the next page */
    free(edits);
    if (rc == MESH_ESTUCK)
        reason_fail(r->why, "%s: a process has changed meanwhile, so nodes may be running: stop them all first",
                    store_name(r->store));
    return rc;
}

static int reclaim_flush(struct reclaim *r)
{
    int rc = r->doomed.failed ? MESH_ENOMEM : MESH_OK;
    if (rc == MESH_OK && r->doomed.count > 0 && r->request->require_no_nodes != NULL)
        rc = r->request->require_no_nodes(r->store, r->why);
    if (rc == MESH_OK && r->doomed.count > 0)
        rc = reclaim_save(r);
    store_page_fini(&r->doomed);
    reclaim_begin_page(r);
    return rc;
}

static int reclaim_delete(struct reclaim *r, const struct store_id *of, enum store_part part, mesh_bytes name)
{
    if (!r->request->deletes)
        return MESH_OK;
    r->versions[r->doomed.count] = r->version;
    store_page_add(&r->doomed, &(struct store_entry){*of, {.part = (uint8_t)part, .name = name}});
    return store_page_is_full(&r->doomed) ? reclaim_flush(r) : MESH_OK;
}

/* ---- Marks ---- */

static void reclaim_on_sender_row(void *context, const struct store_row *row)
{
    bool *is_finished = context;
    *is_finished = *is_finished && row->part != STORE_STATE && row->part != STORE_POST;
}

struct reclaim_stream {
    uint64_t tag;
    bool has_cast;
};

/* Notes whether a sender's row is a cast of the stream. A row that cannot be read may belong to any stream, and so
 * counts. */
static void reclaim_on_stream_row(void *context, const struct store_row *row)
{
    struct reclaim_stream *stream = context;
    struct posts_view v;
    if (row->part == STORE_POST && (posts_read(row, &v) != MESH_OK || v.stream == stream->tag))
        stream->has_cast = true;
}

/* Sets *is_finished if the name is that of a stream of a requested sender that has none of its casts left. A sender
 * that is not in this store may be in another. */
static int reclaim_judge_stream(const struct reclaim *r, mesh_bytes name, bool *is_finished)
{
    struct reclaim_stream stream = {0};
    struct store_id of = {r->request->capability, r->request->module, {NULL, 0}};
    struct store_version version = {0};
    *is_finished = false;
    if (!posts_read_stream_key(name, of.capability, of.module, &stream.tag, &of.id))
        return MESH_OK;
    const int rc = store_load(r->store, &of, &version, reclaim_on_stream_row, &stream);
    *is_finished = rc == MESH_OK && !stream.has_cast && (version.count > 0 || r->request->with_numbers);
    return rc;
}

/* Sets *is_finished if the name is that of a requested sender that is in this store, without a state or a post. */
static int reclaim_judge_sender(const struct reclaim *r, mesh_bytes name, bool *is_finished)
{
    char prefix[POSTS_KEY_BYTES];
    const size_t len = posts_key(prefix, r->request->capability, r->request->module, mesh_str(""));
    *is_finished = name.len > len && memcmp(name.data, prefix, len) == 0;
    if (!*is_finished)
        return reclaim_judge_stream(r, name, is_finished);
    const struct store_id of = {
        r->request->capability, r->request->module, {(const char *)name.data + len, name.len - len}};
    struct store_version version = {0};
    const int rc = store_load(r->store, &of, &version, reclaim_on_sender_row, is_finished);
    *is_finished = *is_finished && rc == MESH_OK && version.count > 0;
    return rc;
}

/* Handles one row of the first pass. A sender's attempt rows are deleted with its mark. They may be left from a post
 * that an operator has deleted, and a later post could inherit them. */
static int reclaim_on_receiver_row(void *context, const struct store_scanned *found)
{
    struct reclaim *r = context;
    const struct store_row *row = &found->row;
    mesh_bytes sender = row->name;
    if (store_is_state(row))
        r->version = found->version;
    if (row->part == STORE_ATTEMPT && sender.len > 0 && *(const char *)sender.data == LETTER_INCOMING)
        sender = (mesh_bytes){(const char *)sender.data + 1, sender.len - 1};
    else if (row->part != STORE_MARK)
        return MESH_OK;
    bool is_finished;
    const int rc = reclaim_judge_sender(r, sender, &is_finished);
    if (!is_finished)
        return rc;
    r->request->marks += row->part == STORE_MARK;
    return reclaim_delete(r, &found->of, row->part, row->name);
}

/* ---- Numbers ---- */

/* Handles one row of the second pass. The scan delivers the state and the posts of a process before its marks. The
 * attempt row with an empty name is deleted too, since it also matters only if the id is used again. Any edit deletes
 * the attempt rows whose message is gone. */
static int reclaim_on_own_row(void *context, const struct store_scanned *found)
{
    struct reclaim *r = context;
    const struct store_row *row = &found->row;
    if (store_is_state(row))
        r->version = found->version;
    if (row->part == STORE_STATE || row->part == STORE_POST)
        r->is_finished = store_is_state(row) && row->value.data == NULL;
    const bool is_number = row->part == STORE_MARK && row->name.len == 0;
    if (!r->is_finished || (!is_number && row->part != STORE_ATTEMPT))
        return MESH_OK;
    r->request->numbers += is_number;
    return r->request->with_numbers ? reclaim_delete(r, &found->of, row->part, mesh_str("")) : MESH_OK;
}

static int reclaim_run_pass(struct reclaim *r, const struct store_id *like, store_scan_fn visit)
{
    const int rc = store_scan(r->store, &(struct store_scan_query){.like = *like}, visit, r, r->why);
    return rc == MESH_OK ? reclaim_flush(r) : rc;
}

int posts_reclaim(struct store *store, struct posts_reclaim_request *request, mesh_reason *why)
{
    const struct store_id anyone = {.id.data = NULL}, senders = {request->capability, request->module, {NULL, 0}};
    struct reclaim r = {.store = store, .request = request, .why = why};
    request->marks = request->numbers = 0;
    reclaim_begin_page(&r);
    int rc = reclaim_run_pass(&r, &anyone, reclaim_on_receiver_row);
    if (rc == MESH_OK)
        rc = reclaim_run_pass(&r, &senders, reclaim_on_own_row);
    store_page_fini(&r.doomed);
    return rc;
}
