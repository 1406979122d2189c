/* The places at which a node checks its modules' types: a registration, the start of a process, tables, and saved
 * messages. See schemas.h. */
#include "actor/durable/schemas/schemas.h"

#include <stdio.h>
#include <stdlib.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/letters.h"
#include "actor/durable/durable.h"
#include "actor/durable/schemas/schema_cache.h"
#include "actor/durable/step.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"

static struct schema_cache *schemas_find(struct runtime *rt, mesh_bytes module)
{
    struct schema_cache *cache = rt->durable->schemas;
    while (cache != NULL && !bytes_equal(mesh_str(cache->name), module))
        cache = cache->next;
    return cache;
}

/* ---- Reports ---- */

int schemas_read(struct runtime *rt, const char *module, mesh_buf *out)
{
    struct schema_cache *cache = schemas_find(rt, mesh_str(module));
    struct schema_rows rows = {0};
    int rc = rt->durable->store != NULL ? schema_rows_load(rt->durable->store, module, &rows) : MESH_OK;
    if (rows.skipped > 0)
        log_write(&rt->log, MESH_LOG_WARN, "ignoring invalid schema records in the store",
                  log_name("module", mesh_str(module)), log_number("records", rows.skipped));
    rc = rc == MESH_OK ? schema_rows_list(&rows, out) : rc;
    if (rc == MESH_OK && cache != NULL) {
        spin_lock(&cache->lock);
        rc = schema_cache_is_ahead(cache, &rows) ? schema_rows_list(&cache->rows, out) : MESH_OK;
        spin_unlock(&cache->lock);
    }
    schema_rows_fini(&rows);
    return rc;
}

void schemas_log(struct runtime *rt, const char *module, const struct schema_difference *difference)
{
    char text[SCHEMA_TEXT_BYTES];
    const mesh_log_field change = log_bytes("change", mesh_str(schema_format(module, difference, text, sizeof text)));
    if (difference->verdict == SCHEMA_MISREADS)
        log_write(&rt->log, MESH_LOG_ERROR, "changed types would misread saved data", change);
    else if (difference->verdict > SCHEMA_ONE_WAY)
        log_write(&rt->log, MESH_LOG_WARN, "changed types do not read all saved data", change);
    else
        log_write(&rt->log, MESH_LOG_INFO, "types of saved data have changed", change);
}

bool schemas_has_data(struct runtime *rt, const char *module, const struct schema_id *part)
{
    return part->kind != SCHEMA_METHOD || letters_may_call(rt->durable->store, module, part->name);
}

static void schemas_on_difference(void *context, const struct schema_difference *d)
{
    const struct schema_build *b = context;
    if (schemas_has_data(b->runtime, b->cache->name, &d->part))
        schemas_log(b->runtime, b->cache->name, d);
}

static int schemas_report(struct background *job)
{
    struct schema_build *b = container_of(job, struct schema_build, report);
    LOCAL_BUF(saved);
    LOCAL_BUF(own);
    int rc = schemas_read(b->runtime, b->cache->name, &saved);
    rc = rc == MESH_OK ? schema_of_module(&b->module->declared, &own) : rc;
    if (rc == MESH_OK)
        (void)schema_compare(mesh_buf_term(&saved), mesh_buf_term(&own), schemas_on_difference, b);
    return rc;
}

static const struct background_type schemas_report_type = {"schema report", schemas_report,
                                                           .retry = {.first_ms = 1000, .max_ms = 30000}};

void schemas_on_register(struct runtime *rt, const char *module)
{
    struct schema_build *b = versions_latest(runtime_module(rt, module))->schemas;
    if (b == NULL || !b->is_typed)
        return;
    if (store_is_database(rt->durable->store))
        background_request(&b->report, 0);
    else if (schemas_report(&b->report) != MESH_OK)
        background_request(&b->report, clock_now_ns() + schemas_report_type.retry.first_ms * NS_PER_MS);
}

/* ---- Accesses ---- */

void schemas_note_refusal(struct coroutine *c, const char *text)
{
    struct runtime *rt = c->self.runtime;
    const struct schema_build *b = actor_module(c->self.actor)->schemas;
    delivery_excuse_failure(c);
    stats_note_shared(rt, class_index_of(c->self.actor->class), COUNT_SCHEMA_REFUSALS);
    if (b != NULL)
        log_limited(&rt->log, &b->cache->log_refusals, clock_now_ns(), MESH_LOG_ERROR, "access to saved data refused",
                    log_bytes("change", mesh_str(text)));
}

static int schemas_admit(struct coroutine *c, struct schema_build *b, const struct schema_access *access,
                         struct schemas_refusal *why)
{
    if (b == NULL)
        return MESH_OK;
    step_begin_load(c);
    const int rc = schema_cache_admit(b, access, why);
    step_end_load(c);
    if (rc == MESH_ENOMATCH && access->id.kind != SCHEMA_TABLE)
        schemas_note_refusal(c, why->text);
    return rc;
}

/* Makes the step void if the store has failed. */
static int schemas_fail_step(struct coroutine *c, int rc)
{
    if (rc == MESH_OK || rc == MESH_ENOMATCH)
        return rc;
    if (c->step->void_error == MESH_OK && c->ending == NULL && !c->must_not_suspend)
        c->step->void_error = MESH_ESYSTEM;
    return MESH_ESYSTEM;
}

int schemas_postpone(struct step *s, const struct schemas_check *check)
{
    struct schemas_check **at = &s->checks;
    for (; *at != NULL; at = &(*at)->next)
        if ((*at)->subject == check->subject && (*at)->types == check->types && (*at)->kind == check->kind &&
            bytes_equal((*at)->name, check->name))
            return MESH_OK;
    struct schemas_check *copy = *at = malloc(sizeof *copy + check->name.len);
    if (copy == NULL)
        return MESH_ENOMEM;
    *copy = *check;
    copy->name = bytes_pack(&(uint8_t *){(uint8_t *)(copy + 1)}, check->name);
    return MESH_OK;
}

void schemas_drop_checks(struct step *s)
{
    for (struct schemas_check *check; (check = s->checks) != NULL; free(check))
        s->checks = check->next;
}

int schemas_run_checks(struct coroutine *c)
{
    int rc = MESH_OK;
    user_begin(c->worker);
    for (const struct schemas_check *check = c->step->checks; check != NULL && rc == MESH_OK; check = check->next)
        rc = check->run(c, check);
    (void)user_end(c);
    if (rc == MESH_OK)
        schemas_drop_checks(c->step);
    return rc;
}

static struct schema_access schemas_access_of(const struct schemas_check *check, bool never_waits)
{
    const mesh_cpp_row_types types = check->types != NULL ? *check->types : (mesh_cpp_row_types){0};
    return (struct schema_access){{.kind = check->types != NULL ? SCHEMA_TABLE : SCHEMA_METHOD, .name = check->name},
                                  types.key,
                                  types.value,
                                  check->kind != SCHEMAS_READ,
                                  check->kind == SCHEMAS_ADD_KEY,
                                  .never_waits = never_waits};
}

static int schemas_record_late(struct coroutine *c, const struct schemas_check *check)
{
    struct schemas_refusal why;
    const struct schema_access access = schemas_access_of(check, false);
    const int rc = schemas_admit(c, check->subject, &access, &why);
    if (rc == MESH_ENOMATCH && check->types != NULL)
        schemas_note_refusal(c, why.text);
    if (rc == MESH_ENOMATCH)
        process_blame(&c->self, "save", rc, why.text);
    return schemas_fail_step(c, rc);
}

int schemas_judge_table(struct coroutine *c, mesh_bytes name, const mesh_cpp_row_types *types,
                        enum schemas_table_use use, struct schemas_refusal *why)
{
    const struct schemas_check check = {schemas_record_late, actor_module(c->self.actor)->schemas, name, types,
                                        .kind = use};
    const struct schema_access access = schemas_access_of(&check, c->step->checks_write);
    why->in_key = why->in_value = why->knows_key = why->doubts_key = why->is_mixed = false;
    const int rc = schemas_admit(c, check.subject, &access, why);
    if (rc != MESH_EBUSY || !access.never_waits)
        return schemas_fail_step(c, rc);
    why->in_key = use == SCHEMAS_ADD_KEY; /* the key counts as contradicted until the postponed check has run */
    return access.writes ? schemas_postpone(c->step, &check) : rc;
}

/* Checks a saved message against the records of its method. A message without arguments cannot be misread, but its
 * method can be removed or gain parameters. */
static int schemas_admit_message(struct coroutine *c, mesh_bytes module, mesh_term message, struct schema_access access,
                                 struct schemas_refusal *why)
{
    access.id.kind = SCHEMA_METHOD;
    struct schema_build *b = actor_module(c->self.actor)->schemas;
    if (module.data != NULL && !bytes_equal(module, c->self.actor->class->module_name)) {
        const struct schema_cache *cache = schemas_find(c->self.runtime, module);
        b = cache != NULL ? cache->builds : NULL;
        /* The newest version may have been rejected, so use the one that serves. */
        if (b != NULL && b->is_typed && b->next != NULL)
            b = module_serving(runtime_module(c->self.runtime, cache->name))->schemas;
    }
    if (b == NULL || !b->is_typed || !letters_read_method(message, &access.id.name))
        return MESH_OK;
    const int rc = schemas_admit(c, b, &access, why);
    const struct schemas_check check = {schemas_record_late, b, access.id.name, .kind = SCHEMAS_WRITE};
    return rc == MESH_EBUSY && access.writes ? schemas_postpone(c->step, &check) : rc;
}

int schemas_admit_saving(struct coroutine *c, const char *module, mesh_term message, bool is_repeat)
{
    const struct schema_access access = {.writes = true, .never_waits = true, .is_repeat = is_repeat};
    struct schemas_refusal why;
    if (!callback_may(&c->self, OPERATION_SAVE_MESSAGE)) /* the message will be ignored, and not saved */
        return MESH_OK;
    const int rc = schemas_admit_message(c, module != NULL ? mesh_str(module) : (mesh_bytes){0}, message, access, &why);
    if (rc == MESH_ENOMATCH && c->ending == NULL)
        process_blame(&c->self, module != NULL ? "post" : "remind", rc, why.text);
    return schemas_fail_step(c, rc);
}

int schemas_admit_delivery(struct coroutine *c, mesh_term message, bool is_info, char *reason, size_t size)
{
    struct schemas_refusal why;
    mesh_bytes module = {0};
    if (is_info && mesh_match(message, "{:reminder, _, _, _, ~t}", &message) != MESH_OK &&
        mesh_match(message, "{:fetched, _, _, ~t}", &message) != MESH_OK &&
        mesh_match(message, "{:fetch_attempt, _, _, ~t}", &message) != MESH_OK)
        (void)mesh_match(message, "{:returned, _, {_, ~b, _}, ~t}", &module, &message);
    user_begin(c->worker);
    const int rc = schemas_admit_message(c, module, message, (struct schema_access){0}, &why);
    (void)user_end(c);
    if (rc != MESH_OK)
        (void)snprintf(reason, size, "%.*s", (int)size - 1, rc == MESH_ENOMATCH ? why.text : mesh_strerror(rc));
    return rc;
}

/* ---- The state ---- */

/* Checks the module's state against the records, and records it if `writes` is set. A process that is not durable runs
 * while saves fail, so its record may wait for its first save. Not inlined, so that the text of a refusal is off the
 * stack while the module starts. */
__attribute__((noinline)) static int schemas_admit_state(mesh_process *self, struct schema_build *b, bool writes)
{
    struct schemas_refusal why;
    struct coroutine *c = self->coroutine;
    const int rc = schemas_admit(c, b, &(struct schema_access){.id.name = mesh_str(""), .writes = writes}, &why);
    if (rc != MESH_OK && rc != MESH_ENOMATCH && writes && c->step == NULL) {
        b->owes_record = true;
        return MESH_OK;
    }
    if (rc != MESH_OK) {
        c->load_failed = true; /* the failure is then logged, and the back-off stays short */
        process_blame(self, rc == MESH_ENOMATCH ? "restore" : "load", rc, rc == MESH_ENOMATCH ? why.text : NULL);
    }
    return c->step != NULL ? schemas_fail_step(c, rc) : rc;
}

/* Runs init or restore between two checks of the state's types. A mismatch also refuses a new id, because the recorded
 * build would misread its state. The record is written after the start, so that a build that can read no state leaves
 * no record. */
static int schemas_start(mesh_process *self, void *state, mesh_term term, bool restores)
{
    struct schema_build *b = actor_module(self->actor)->schemas;
    const bool is_saved = !self->actor->class->capability->supervised;
    int rc = is_saved ? schemas_admit_state(self, b, false) : MESH_OK;
    if (rc == MESH_OK && (restores || b->init != NULL))
        rc = (restores ? b->restore : b->init)(self, state, term);
    if (rc != MESH_OK || !is_saved || (rc = schemas_admit_state(self, b, true)) == MESH_OK)
        return rc;
    uint8_t space[MESSAGE_INLINE];
    const uint8_t start = self->callback;
    self->callback = self->is_reloading ? IN_REPLACED_TERMINATE : IN_UNSAVED_TERMINATE;
    if (b->module->given.terminate != NULL)
        b->module->given.terminate(self, state, process_atom_term("load_failed", space));
    self->callback = start;
    return rc;
}

static int schemas_run_init(mesh_process *self, void *state, mesh_term init_arg)
{
    return schemas_start(self, state, init_arg, false);
}

static int schemas_run_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    return schemas_start(self, state, snapshot, true);
}

/* Implements state_kinds.before_save. The refusal of a replaced version must not block the saves of its successor. */
static int schemas_before_save(struct runtime *rt, const char *module)
{
    struct schemas_refusal why;
    const struct schema_cache *cache = schemas_find(rt, mesh_str(module));
    const struct schema_access state = {.id.name = mesh_str(""), .writes = true};
    for (struct schema_build *b = cache != NULL ? cache->builds : NULL; b != NULL; b = b->next) {
        if (!b->owes_record)
            continue;
        const int rc = schema_cache_admit(b, &state, &why);
        if (rc == MESH_OK)
            b->owes_record = false;
        else if (rc != MESH_ENOMATCH || b == module_serving(runtime_module(rt, module))->schemas)
            return rc;
    }
    return MESH_OK;
}

/* ---- The node ---- */

bool schemas_cover(const mesh_module *m)
{
    return m->fields != NULL || ((m->shape != NULL || m->methods != NULL) && m->snapshot != NULL && m->restore != NULL);
}

bool schemas_have_newcomers(struct runtime *rt)
{
    const struct schema_cache *cache = rt->durable->schemas;
    while (cache != NULL && (cache->is_introduced || !cache->builds->is_typed))
        cache = cache->next;
    return cache != NULL;
}

void schemas_introduce(struct runtime *rt)
{
    for (struct schema_cache *cache = rt->durable->schemas; cache != NULL; cache = cache->next)
        if (cache->builds->is_typed)
            schema_cache_introduce(cache);
}

/* Implements state_kinds.wrap. A durable module without types may still have typed tables. */
static void schemas_wrap(struct runtime *rt, struct module *m)
{
    const bool is_typed = schemas_cover(&m->declared);
    if (m->ops.snapshot == NULL || m->ops.restore == NULL || (!is_typed && !m->ops.durable))
        return;
    struct schema_cache *cache = schemas_find(rt, mesh_str(m->ops.name));
    if (cache == NULL) {
        cache = must_calloc(1, sizeof *cache);
        *cache = (struct schema_cache){.next = rt->durable->schemas, .name = m->ops.name, .log_refusals = LOG_LIMIT(1)};
        background_init(&cache->renewal, rt, &schema_cache_renewal);
    }
    struct schema_build *b = m->schemas = must_calloc(1, sizeof *b);
    *b = (struct schema_build){.next = cache->builds,
                               .runtime = rt,
                               .module = m,
                               .cache = cache,
                               .is_typed = is_typed,
                               .init = m->ops.init,
                               .restore = m->ops.restore};
    mesh_buf_init(&b->schema);
    background_init(&b->report, rt, &schemas_report_type);
    cache->builds = b;
    if (b->next == NULL) /* the cache is listed only now, so that a listed one always has a build */
        rt->durable->schemas = cache;
    if (is_typed) {
        m->ops.init = schemas_run_init;
        m->ops.restore = schemas_run_restore;
    }
}

void schemas_init(struct runtime *rt)
{
    rt->kinds.wrap = schemas_wrap;
    rt->kinds.before_save = schemas_before_save;
}
