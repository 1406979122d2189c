/* Starting supervised processes. Each starts through a call that its `init` answers (call_start), and links to the
 * supervisor before that reply. Its id is unique, so no per-id state such as back-off applies to it.
 *
 * A supervisor starts in two calls: `init` takes its specification, and :begin starts the children, because only a
 * handler can wait for children to stop after a failed start. A specification is not a term, so it is passed through a
 * list in the runtime, and init_arg is its number in that list. */
#include "actor/supervisor/supervisor_start.h"

#include <stdio.h>
#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/runtime.h"
#include "actor/supervisor/supervisor.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"

enum { ID_BYTES = 300 };

struct pending_spec {
    struct pending_spec *next;
    uint64_t number;
    struct spec *spec;
    uint64_t parent;
};

static int supervisor_copy_child(const mesh_child *child, const struct supervisor_names *names,
                                 struct child_spec *entry)
{
    entry->id = must_strdup(child->id);
    entry->module = must_strdup(child->module);
    entry->name = must_strdup(child->name);
    entry->node = must_strdup(child->node);
    entry->function = must_strdup(child->function);
    entry->restart = child->restart;
    entry->shutdown_ms = child->shutdown_ms != 0 ? child->shutdown_ms : 5000;
    int rc = child->init_arg.data != NULL ? mesh_term_keep(child->init_arg, &entry->init_arg) : MESH_OK;
    if (rc == MESH_OK && child->global.data != NULL)
        rc = mesh_term_keep(child->global, &entry->global);
    if (rc == MESH_OK && child->supervisor != NULL) {
        entry->shutdown_ms = MESH_NEVER;
        entry->nested = spec_create(child->supervisor, names);
        rc = entry->nested != NULL ? MESH_OK : MESH_ENOMEM;
    }
    return rc;
}

struct spec *spec_create(const mesh_supervisor *options, const struct supervisor_names *names)
{
    struct spec *spec = must_calloc(1, sizeof *spec + options->count * sizeof *spec->children);
    atomic_init(&spec->refs, 1);
    spec->names = names;
    spec->strategy = options->strategy;
    spec->max_restarts = options->no_restarts ? 0 : options->max_restarts != 0 ? options->max_restarts : 3;
    spec->period_ms = (uint64_t)(options->max_seconds != 0 ? options->max_seconds : 5) * 1000;
    for (; spec->count < options->count; spec->count++)
        if (supervisor_copy_child(&options->children[spec->count], names, &spec->children[spec->count]) != MESH_OK) {
            spec->count++; /* this makes spec_release free the partly copied child too */
            spec_release(spec);
            return NULL;
        }
    return spec;
}

void spec_release(struct spec *spec)
{
    if (spec == NULL || atomic_fetch_sub_explicit(&spec->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (uint32_t i = 0; i < spec->count; i++) {
        struct child_spec *entry = &spec->children[i];
        free(entry->id);
        free(entry->module);
        free(entry->name);
        free(entry->node);
        free(entry->function);
        mesh_term_release(&entry->init_arg);
        mesh_term_release(&entry->global);
        spec_release(entry->nested);
    }
    free(spec);
}

static uint64_t supervisor_offer_spec(struct runtime *rt, struct spec *spec, uint64_t parent)
{
    struct pending_spec *h = must_calloc(1, sizeof *h);
    uint64_t number = runtime_ref(rt);
    atomic_fetch_add_explicit(&spec->refs, 1, memory_order_relaxed);
    *h = (struct pending_spec){.number = number, .spec = spec, .parent = parent};
    pthread_mutex_lock(&rt->supervised_lock);
    h->next = rt->pending_specs;
    rt->pending_specs = h;
    pthread_mutex_unlock(&rt->supervised_lock);
    return number;
}

struct spec *supervisor_take_spec(struct runtime *rt, uint64_t number, uint64_t *parent)
{
    pthread_mutex_lock(&rt->supervised_lock);
    struct pending_spec **at = &rt->pending_specs;
    while (*at != NULL && (*at)->number != number)
        at = &(*at)->next;
    struct pending_spec *h = *at;
    if (h != NULL)
        *at = h->next;
    pthread_mutex_unlock(&rt->supervised_lock);
    if (h == NULL)
        return NULL;
    struct spec *spec = h->spec;
    *parent = h->parent;
    free(h);
    return spec;
}

int supervisor_start_process(struct runtime *rt, const char *id, const char *module, mesh_term init_arg,
                             uint64_t parent, mesh_term remote, mesh_result *result)
{
    char unique[ID_BYTES];
    int len = snprintf(unique, sizeof unique, "%s/%llu", id, (unsigned long long)runtime_ref(rt));
    struct capability *cap = atomic_load_explicit(&rt->supervised, memory_order_acquire);
    const mesh_request request = {.module = module,
                                  .id = {unique, (size_t)len},
                                  .payload = remote,
                                  .capability = SUPERVISED_CAPABILITY,
                                  .init_arg = init_arg,
                                  .timeout_ms = MESH_NEVER};
    if (runtime_module(rt, module) == NULL) /* another node may have the module, but children run locally */
        return MESH_ENOMODULE;
    return call_start(rt, &request, shard_at(cap, 0)->epoch, parent, result);
}

/* Tells a new supervisor to start its children, and waits for the outcome. */
static int supervisor_begin(struct runtime *rt, mesh_result *result)
{
    static const uint8_t message[] = {119, 5, 'b', 'e', 'g', 'i', 'n'};
    mesh_pid pid = result->pid;
    const struct call_server to = {
        .number = runtime_number(rt, &pid), .pid = &pid, .message = {.data = message, .len = sizeof message}};
    result_release(result);
    int rc = call_server_run(rt, &to, MESH_NEVER, result);
    if ((rc == MESH_OK && mesh_match(result->value, ":ok") != MESH_OK) || rc == MESH_ECRASHED || rc == MESH_ENOPROCESS)
        rc = MESH_EINIT;
    else if (rc != MESH_OK) /* the caller gets no pid, so nothing could stop the supervisor later */
        signal_send(rt, to.number, &(struct signal){.kind = MESSAGE_EXIT, .code = EXIT_KILL});
    result->pid = pid;
    return rc;
}

int supervisor_spawn(struct runtime *rt, const char *id, struct spec *spec, uint64_t parent, mesh_result *result)
{
    LOCAL_BUF(arg);
    uint64_t number = supervisor_offer_spec(rt, spec, parent), ignored;
    int rc = mesh_put_uint(&arg, number);
    if (rc == MESH_OK)
        rc = supervisor_start_process(rt, id, SUPERVISOR_MODULE, mesh_buf_term(&arg), parent, (mesh_term){0}, result);
    spec_release(supervisor_take_spec(rt, number, &ignored));
    return rc == MESH_OK ? supervisor_begin(rt, result) : rc;
}
