/* The children that run a build's code, and their batches of values: see trial.h. */
#include "node/api/type_check/trial.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "actor/loader/canary.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/modules.h"
#include "base/containers/arena.h"
#include "base/term/fields/method.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/term/snapshot.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/os/os_clock.h"
#include "base/util/quote.h"
#include "base/util/reason.h"
#include "node/api/plugin_table.h"
#include "node/core/running_nodes.h"

/* A child returns after trying values for TRIAL_SLICE_NS, so only a single slow value can exceed the timeout. */
enum { TRIAL_BATCH_BYTES = 4 << 20, TRIAL_SLICE_NS = 500000000, TRIAL_TIMEOUT_MS = 10000, TRIAL_BYTES_PER_MS = 4096 };

/* The value that is being tried. */
struct trial_step {
    struct trial_shared *shared;
    struct trial_value value;
    char path[TRIAL_PATH_SIZE];
    mesh_table_shape table; /* the table of the last row; its name is NULL if it is not listed */
};

/* Reads the batch's next value, and returns the offset after it. */
static size_t trial_take(const struct trial *t, struct trial_step *s)
{
    struct trial_value *v = &s->value;
    mesh_bytes *const members[] = {&v->part.name, &v->module, &v->id, &v->key, &v->bytes, NULL};
    size_t at = t->shared->next + sizeof *v;
    memcpy(v, t->batch.data + t->shared->next, sizeof *v);
    for (size_t i = 0; members[i] != NULL; at += members[i++]->len)
        members[i]->data = t->batch.data + at;
    schema_path(&v->part, s->path, sizeof s->path);
    return at;
}

/* Returns the tally of an outcome, or the first unused one. */
static struct trial_tally *trial_find(const struct trial_step *s, enum trial_outcome outcome, const char *detail)
{
    struct trial_tally *all = s->shared->tallies, *y = all;
    for (; y < all + s->shared->tally_count; y++)
        if (y->outcome == outcome &&
            (y >= all + TRIAL_TALLIES ||
             (strcmp(y->path, s->path) == 0 && bytes_equal(mesh_str(y->module), s->value.module) &&
              (outcome != TRIAL_UNKNOWN_FIELD || strcmp(y->detail.text, detail) == 0))))
            break;
    return y;
}

static void trial_add_example(struct trial_tally *y, mesh_bytes id)
{
    id.len = id.len < sizeof y->space[0] ? id.len : sizeof y->space[0];
    for (size_t i = 0; i < TRIAL_EXAMPLES; i++) {
        if (y->examples[i].len == 0) {
            y->examples[i].data = memcpy(y->space[i], id.data, id.len);
            atomic_signal_fence(memory_order_release);
            y->examples[i].len = id.len;
        }
        if (bytes_equal(y->examples[i], id))
            break;
    }
}

/* Counts the current value once, however often this is called for it: a list may repeat an unknown field, and a slow
 * child may be killed at any instruction and replaced (canary.h). The fences order the writes, so that each takes
 * effect only after those that it depends on. */
static void trial_count(const struct trial_step *s, enum trial_outcome outcome, const char *detail)
{
    struct trial_tally *y = trial_find(s, outcome, detail);
    const struct trial_value *v = &s->value;
    const bool is_new = y == s->shared->tallies + s->shared->tally_count;
    if (is_new) {
        const bool fits = s->shared->tally_count < TRIAL_TALLIES;
        *y = (struct trial_tally){.outcome = outcome};
        snprintf(y->module, sizeof y->module, "%.*s", (int)v->module.len, fits ? (const char *)v->module.data : "*");
        snprintf(y->path, sizeof y->path, "%s", fits ? s->path : "*");
        reason_write(&y->detail, "%s", detail);
    }
    if (y->last != v->number) {
        y->before_last = y->count;
        atomic_signal_fence(memory_order_release);
        y->last = v->number;
    }
    atomic_signal_fence(memory_order_release);
    y->count = y->before_last + 1;
    trial_add_example(y, v->id);
    atomic_signal_fence(memory_order_release);
    s->shared->tally_count += is_new;
}

/* ---- In a child ---- */

static struct trial_step trial_current;
static struct plugin_table trial_modules;
static struct arena *trial_arena; /* the memory of the current value */

static struct arena **trial_memory(const void *owner)
{
    (void)owner;
    return &trial_arena;
}

static void trial_on_unknown_field(mesh_reader key)
{
    mesh_bytes name = mesh_str("?");
    char quoted[MESH_NAME_SIZE];
    fields_read_name(&key, &name);
    quoted[quote_json(name, quoted, sizeof quoted - 1)] = '\0';
    if (!bytes_equal(name, mesh_str("__struct__")))
        trial_count(&trial_current, TRIAL_UNKNOWN_FIELD, quoted);
}

static bool trial_on_warning(const char *problem)
{
    trial_count(&trial_current, TRIAL_UNSTABLE, problem);
    return true;
}

static void trial_on_table(void *context, const mesh_table_shape *table)
{
    struct trial_step *s = context;
    if (s->table.try_row == NULL && bytes_equal(mesh_str(table->name), s->value.part.name))
        s->table = *table;
}

static enum trial_outcome trial_read_struct(const mesh_field *fields, mesh_term term, const mesh_module *state_of,
                                            mesh_reason *why)
{
    const bool is_state = state_of != NULL;
    void *object = must_calloc(1, fields_size(fields) + 1);
    struct fields_fault fault;
    mesh_term unknown = {0};
    int rc = is_state ? fields_set_defaults(fields, object) : mesh_struct_read(term, mesh_struct(fields, object), why);
    if (is_state && rc == MESH_OK)
        rc = fields_explain(&fault,
                            fields_read_state(fields, object, term, state_of->restore == NULL, &unknown, &fault), why);
    mesh_term_release(&unknown);
    mesh_struct_free(mesh_struct(fields, object));
    free(object);
    return rc == MESH_OK ? TRIAL_READ : TRIAL_REFUSED;
}

/* Reads the message of a typed C actor without invoking its method. */
static enum trial_outcome trial_read_message(const mesh_module *m, mesh_term term, mesh_reason *why)
{
    struct method_message message;
    const mesh_method *method =
        method_open_message(term, true, &message) ? method_find(m->methods, message.name) : NULL;
    if (method == NULL)
        return m->handle_cast != NULL || m->handle_info != NULL
                   ? TRIAL_NO_DECODER
                   : (enum trial_outcome)reason_set(why, TRIAL_REFUSED, "unknown method");
    const mesh_typed_method_ *type = method_type_of(method);
    struct fields_input in = {.source = FIELDS_ARGUMENT, .memory = &trial_arena};
    mesh_frame_ *frame = arena_must_allocate(&trial_arena, type->frame_size);
    return method_read_arguments(type->parameters, &message, &in, frame, why) == MESH_OK ? TRIAL_READ : TRIAL_REFUSED;
}

static enum trial_outcome trial_decode(struct trial_step *s, const mesh_module *m, mesh_reason *why)
{
    const struct trial_value *v = &s->value;
    const mesh_module_details *details = mesh_module_details_(m->shape);
    const bool is_state = v->part.kind == SCHEMA_STATE;
    mesh_term term = {.data = v->bytes.data, .len = v->bytes.len};
    if (m->fields == NULL && m->restore == NULL)
        return TRIAL_NO_MODULE;
    if (term_check_snapshot(v->bytes) != MESH_OK)
        return (enum trial_outcome)reason_set(why, TRIAL_REFUSED, "it is not a term");
    if (v->part.kind == SCHEMA_TABLE) {
        s->table = (mesh_table_shape){0};
        if (details == NULL || details->tables == NULL || details->tables(trial_on_table, s) != MESH_OK)
            return TRIAL_NO_DECODER;
        if (s->table.try_row == NULL)
            return s->table.name == NULL ? TRIAL_UNLISTED : s->table.key == NULL ? TRIAL_DROPPED : TRIAL_NO_DECODER;
        return s->table.try_row(v->key, term, why) == MESH_OK ? TRIAL_READ : TRIAL_REFUSED;
    }
    if (is_state && m->fields != NULL)
        return trial_read_struct(m->fields, term, m, why);
    if (module_is_typed_c(m))
        return trial_read_message(m, term, why);
    for (const mesh_method *each = m->methods; !is_state && each != NULL && each->name != NULL; each++)
        if (bytes_equal_text(v->part.name, each->name) &&
            (each->argument != NULL ? mesh_match(term, "{_, ~t}", &term) : mesh_match(term, "~a", &(mesh_bytes){0})) ==
                MESH_OK)
            return each->argument != NULL ? trial_read_struct(each->argument, term, NULL, why) : TRIAL_READ;
    const mesh_trial_fn decode = details == NULL ? NULL : is_state ? details->try_state : details->try_message;
    return decode == NULL ? TRIAL_NO_DECODER : decode(term, why) == MESH_OK ? TRIAL_READ : TRIAL_REFUSED;
}

static int trial_decode_batch(struct trial *t)
{
    static const struct fields_host host = {.warn = trial_on_warning, .memory = trial_memory};
    struct trial_step *s = &trial_current;
    s->shared = t->shared;
    fields_on_unknown = trial_on_unknown_field;
    fields_set_host(&host);
    for (const uint64_t until_ns = os_now_ns() + TRIAL_SLICE_NS;
         t->shared->next < t->batch.len && os_now_ns() < until_ns;) {
        const size_t after = trial_take(t, s);
        const bool skips = t->shared->has_crashed && trial_find(s, TRIAL_CRASHED, "")->count > 0;
        mesh_module module = {0};
        mesh_reason why = {""};
        for (size_t i = 0; i < trial_modules.count; i++)
            if (bytes_equal(mesh_str(trial_modules.modules[i]->name), s->value.module))
                module = *trial_modules.modules[i];
        trial_count(s, skips ? TRIAL_SKIPPED : trial_decode(s, &module, &why), why.text);
        arena_free(trial_arena);
        trial_arena = NULL;
        atomic_signal_fence(memory_order_release);
        t->shared->next = after;
    }
    return MESH_OK;
}

static int trial_describe(struct trial_shared *shared, struct plugin_fault *fault)
{
    LOCAL_ITEMS(modules);
    LOCAL_BUF(schema);
    mesh_term list;
    for (size_t i = 0; i < trial_modules.count && modules.rc == MESH_OK; i++) {
        const mesh_module m = *trial_modules.modules[i];
        const mesh_module_details *details = mesh_module_details_(m.shape);
        const bool saves = m.fields != NULL || m.restore != NULL;
        const bool hides_tables = module_is_durable(&m, true) && (details == NULL || details->tables == NULL);
        modules.rc = schema_of_module(&m, &schema);
        ITEMS_ADD(&modules, "{~s, ~o, ~o, ~t}", m.name, saves, hides_tables, mesh_buf_term(&schema));
    }
    if (items_list(&modules, &list) != MESH_OK || list.len > sizeof shared->description)
        return plugin_reject(fault, MESH_PLUGIN_BAD_MODULE, "its types are too large to describe");
    memcpy(shared->description, list.data, shared->description_len = list.len);
    return MESH_OK;
}

static int trial_in_child(void *context, struct canary_result *result)
{
    struct trial *t = context;
    struct plugin_image *image;
    char name[PATH_MAX + 2];
    snprintf(name, sizeof name, "%s%s", t->path[0] == '/' ? "" : "./", t->path);
    running_nodes_clear();
    if (plugin_image_open(name, name, &t->file, PLUGIN_IMAGE_LOAD, &image, &result->fault) != MESH_OK ||
        plugin_table_read(NULL, image, &trial_modules, &result->fault) != MESH_OK)
        return MESH_EPLUGIN;
    t->shared->is_loaded = true;
    return t->modules.len == 0 ? trial_describe(t->shared, &result->fault) : trial_decode_batch(t);
}

/* ---- In the parent ---- */

static int trial_run(struct trial *t, struct canary_result *result)
{
    const _Atomic bool stopping = false;
    const uint32_t timeout_ms = TRIAL_TIMEOUT_MS + (uint32_t)(t->batch.len / TRIAL_BYTES_PER_MS);
    t->shared->is_loaded = false;
    plugin_image_lock();
    const int rc = canary_run(trial_in_child, t, timeout_ms, &stopping, result);
    plugin_image_unlock();
    return rc;
}

int trial_open(struct trial *t, const char *path, mesh_reason *why)
{
    struct canary_result result;
    void *shared = mmap(NULL, sizeof *t->shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED)
        return MESH_ENOMEM;
    *t = (struct trial){.path = path, .shared = shared};
    mesh_buf_init(&t->batch);
    int rc = module_file_read(&t->file, path, &result.fault);
    rc = rc ? rc : trial_run(t, &result);
    t->modules = (mesh_term){.data = t->shared->description, .len = t->shared->description_len};
    return rc ? reason_set(why, rc, "%.200s: %s", path, result.fault.reason.text) : MESH_OK;
}

void trial_close(struct trial *t)
{
    if (t->shared == NULL)
        return;
    munmap(t->shared, sizeof *t->shared);
    module_file_fini(&t->file);
    mesh_buf_fini(&t->batch);
}

int trial_add(struct trial *t, const struct trial_value *v, mesh_reason *why)
{
    const mesh_bytes pieces[] = {{v, sizeof *v}, v->part.name, v->module, v->id, v->key, v->bytes};
    int rc = t->batch.len + v->bytes.len > TRIAL_BATCH_BYTES ? trial_flush(t, why) : MESH_OK;
    for (size_t i = 0; i < sizeof pieces / sizeof *pieces && rc == MESH_OK; i++)
        rc = mesh_buf_append(&t->batch, pieces[i].data, pieces[i].len);
    return rc;
}

int trial_flush(struct trial *t, mesh_reason *why)
{
    struct trial_step step = {.shared = t->shared};
    struct canary_result result;
    for (t->shared->next = 0; t->shared->next < t->batch.len;) {
        const int rc = trial_run(t, &result);
        if (rc == MESH_OK)
            continue;
        if (rc != MESH_EPLUGIN || !t->shared->is_loaded || t->shared->next >= t->batch.len)
            return reason_set(why, rc, "%.200s: %s", t->path, result.fault.reason.text);
        t->shared->next = trial_take(t, &step);
        t->shared->has_crashed = true;
        trial_count(&step, TRIAL_CRASHED, result.fault.reason.text);
    }
    mesh_buf_clear(&t->batch);
    return MESH_OK;
}
