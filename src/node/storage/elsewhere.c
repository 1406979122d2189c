/* Loads, saves and deletes the notes that a capability's states are in another store: see elsewhere.h. */
#include "node/storage/elsewhere.h"

#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "store/system_rows.h"

#define ELSEWHERE_COMMIT_NS UINT64_C(2000000000) /* how long a node waits for a note's commit */
/* How long an import waits for the deletion of the notes. It does not try again. */
#define ELSEWHERE_CLEAR_NS UINT64_C(60000000000)

struct elsewhere_note {
    struct elsewhere_note *next;
    char *capability, *text;
};

static void elsewhere_add(struct elsewhere_note **list, mesh_bytes capability, mesh_bytes text)
{
    struct elsewhere_note *note = must_malloc(sizeof *note);
    *note = (struct elsewhere_note){NULL, must_copy(capability.data, capability.len), must_copy(text.data, text.len)};
    while (*list != NULL)
        list = &(*list)->next;
    *list = note;
}

static void elsewhere_remove_first(struct elsewhere_note **list)
{
    struct elsewhere_note *note = *list;
    *list = note->next;
    free(note->capability);
    free(note->text);
    free(note);
}

/* ---- saving ---- */

static int elsewhere_save(void *context, const struct store_try *loaded)
{
    const struct elsewhere_note *note = context;
    const struct store_row row = {STORE_ELSEWHERE, mesh_str(note->capability), mesh_str(note->text), 0};
    return system_rows_save(loaded->store, loaded->save.expected, &row, 1, loaded->until_ns);
}

static void elsewhere_on_id(void *context, const struct store_id *of)
{
    (void)of;
    *(bool *)context = true;
}

static int elsewhere_write(struct store *store, struct elsewhere_note *note)
{
    const struct store_id like = {.capability = mesh_str(note->capability), .id = mesh_str("")};
    bool is_exempt = false;
    const int rc =
        store_is_database(store) ? store_list_ids(store, &like, NULL, 1, elsewhere_on_id, &is_exempt) : MESH_OK;
    return rc != MESH_OK || is_exempt
               ? rc
               : system_rows_edit(store, elsewhere_save, note, clock_now_ns() + ELSEWHERE_COMMIT_NS);
}

static int elsewhere_run(struct background *job)
{
    struct membership *m = container_of(job, struct membership, proof.elsewhere.job);
    struct store *store = store_of(&m->node->state.store); /* NULL once the test kit has killed the node */
    int rc = MESH_OK;
    pthread_mutex_lock(&m->lock);
    for (struct elsewhere_note *note; store != NULL && rc == MESH_OK && (note = m->proof.elsewhere.unsaved) != NULL;) {
        pthread_mutex_unlock(&m->lock);
        rc = elsewhere_write(store, note);
        pthread_mutex_lock(&m->lock);
        if (rc == MESH_OK)
            elsewhere_remove_first(&m->proof.elsewhere.unsaved);
    }
    pthread_mutex_unlock(&m->lock);
    return rc;
}

void elsewhere_record(struct membership *m, mesh_bytes capability, mesh_bytes text)
{
    pthread_mutex_lock(&m->lock);
    elsewhere_add(&m->proof.elsewhere.unsaved, capability, text);
    pthread_mutex_unlock(&m->lock);
    background_request(&m->proof.elsewhere.job, 0);
}

static int elsewhere_delete_all(void *context, const struct store_try *loaded)
{
    struct store_row *rows = must_calloc(loaded->count + 1, sizeof *rows);
    uint32_t count = 0;
    (void)context;
    for (uint32_t i = 0; i < loaded->count; i++)
        if (loaded->rows[i].part == STORE_ELSEWHERE)
            rows[count++] = (struct store_row){.part = STORE_ELSEWHERE, .name = loaded->rows[i].name};
    const int rc =
        count > 0 ? system_rows_save(loaded->store, loaded->save.expected, rows, count, loaded->until_ns) : MESH_OK;
    free(rows);
    return rc;
}

int elsewhere_clear(struct store *store)
{
    return system_rows_edit(store, elsewhere_delete_all, NULL, clock_now_ns() + ELSEWHERE_CLEAR_NS);
}

/* ---- the cluster ---- */

void elsewhere_describe(const struct membership *m, mesh_bytes capability, struct cluster_capability *own)
{
    if (own->store == 0)
        return;
    own->is_store_unused = !m->proof.elsewhere.is_store_used;
    for (const struct elsewhere_note *note = m->proof.elsewhere.loaded; note != NULL; note = note->next)
        if (bytes_equal_text(capability, note->capability))
            own->elsewhere = note->text;
}

void elsewhere_before_run(struct membership *m)
{
    const struct store *store = store_of(&m->node->state.store);
    if (m->proof.elsewhere.is_store_used || store == NULL || !store_was_used(store))
        return;
    m->proof.elsewhere.is_store_used = true;
    cluster_store_used(m->cluster);
}

/* ---- start and stop ---- */

static void elsewhere_on_row(void *context, const struct store_row *row)
{
    struct elsewhere *e = context;
    if (row->part == STORE_ELSEWHERE)
        elsewhere_add(&e->loaded, row->name, row->value);
}

static void elsewhere_on_capability(void *context, mesh_bytes name)
{
    struct elsewhere *e = context;
    e->is_store_used = e->is_store_used || !store_is_reserved(name);
}

/* The store logs a failed read. The store then counts as used, so that an empty store cannot win against it. */
void elsewhere_init(struct membership *m)
{
    static const struct background_type type = {
        "notes of other stores", elsewhere_run, {.first_ms = 100, .max_ms = 5000}, .serves_stop = true};
    struct elsewhere *e = &m->proof.elsewhere;
    struct store *store = store_of(&m->node->state.store);
    if (store == NULL)
        return;
    background_init(&e->job, m->runtime, &type);
    if (system_rows_load(store, &(struct store_version){0}, elsewhere_on_row, e) != MESH_OK ||
        store_list_capabilities(store, elsewhere_on_capability, e) != MESH_OK)
        e->is_store_used = true;
}

void elsewhere_fini(struct membership *m)
{
    struct elsewhere *e = &m->proof.elsewhere;
    while (e->loaded != NULL)
        elsewhere_remove_first(&e->loaded);
    while (e->unsaved != NULL)
        elsewhere_remove_first(&e->unsaved);
}
