/* Sending of signals: see signals.h. A signal is a message, ordered with the sender's other messages.
 *
 * Both ends record a monitor or link in their relations. A notice for a relation that the receiver has removed
 * meanwhile is dropped. Signals to remote processes go to struct remote_hooks. */
#include "actor/runtime/message/signals.h"

#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/pids.h"
#include "base/term/frame/frame.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

enum { SIGNAL_SMALL_BYTES = 32768 }; /* every link counts a message of up to this size as small */

static bool signal_is_atom(mesh_term term, const char *name)
{
    mesh_reader r = mesh_reader_of(term);
    return term.data != NULL && mesh_read_atom_named(&r, name) == MESH_OK && r.at == r.end;
}

int signal_push(struct runtime *rt, struct worker *w, uint64_t to, const struct signal *signal)
{
    if (__builtin_expect(pids_is_remote(to), 0))
        return rt->remote.signal(rt->remote.context, to, signal);
    struct message_cache *cache = w != NULL ? &w->messages : NULL;
    struct message *m = message_get(&rt->messages, cache);
    if (m == NULL)
        return MESH_ENOMEM;
    m->kind = (uint8_t)signal->kind;
    m->from = signal->from;
    m->ref = signal->ref;
    m->by_link = signal->by_link;
    m->is_accepted = signal->is_accepted;
    m->done_context = signal->context;
    tracing_attach(m, signal->trace);
    if (signal->who != NULL)
        m->init_arg =
            (struct payload){.data = signal->who->bytes, .len = signal->who->len, .block = block_hold(signal->who)};
    if (m->kind == MESSAGE_EXIT && m->code == EXIT_PLAIN && signal_is_atom(signal->term, "normal"))
        m->code = EXIT_NORMAL;
    int rc = payload_set(&m->body, m->inline_body, signal->term);
    if (rc == MESH_OK)
        rc = route_to_pid(rt, w, to, m);
    if (rc != MESH_OK)
        message_put(&rt->messages, cache, m);
    return rc;
}

int signal_send(struct runtime *rt, uint64_t to, const struct signal *signal)
{
    struct worker *w = worker_enter();
    int rc = signal_push(rt, w != NULL && w->runtime == rt ? w : NULL, to, signal);
    worker_leave(w);
    return rc;
}

int signal_push_reliably(struct runtime *rt, struct worker *w, uint64_t to, struct signal signal)
{
    int rc = signal_push(rt, w, to, &signal);
    if (rc != MESH_ENOMEM)
        return rc;
    signal.term = (mesh_term){0};
    return signal_push(rt, w, to, &signal);
}

void signal_settled(struct runtime *rt, const struct message *m)
{
    if (pids_is_remote(m->from) && (m->kind == MESSAGE_UNLINK || (m->kind == MESSAGE_EXIT && m->by_link)))
        rt->remote.settled(rt->remote.context, m->from);
}

static bool signal_is_remote(const struct runtime *rt, const mesh_pid *pid)
{
    return strcmp(pid->node, rt->name) != 0;
}

uint64_t signal_running(struct runtime *rt)
{
    const struct coroutine *c = coroutine_here();
    bool ours = c != NULL && c->self.actor != NULL && c->self.runtime == rt;
    return ours ? actor_number(c->self.actor) : 0;
}

bool signal_link_admits(struct runtime *rt, mesh_bytes node, size_t bytes, enum send_rank rank)
{
    return rank == SEND_FORCED || rt->remote.admit == NULL ||
           bytes_equal(node, (mesh_bytes){rt->name, rt->name_size - 1}) ||
           rt->remote.admit(rt->remote.context, node, bytes, rank);
}

int signal_admit(struct runtime *rt, mesh_bytes node, size_t bytes, enum send_rank rank)
{
    const bool is_of_handler = rank == SEND_ONE_WAY && signal_running(rt) != 0;
    if (signal_link_admits(rt, node, bytes, is_of_handler ? SEND_OF_HANDLER : rank))
        return MESH_OK;
    if (is_of_handler && coroutine_here()->step != NULL)
        coroutine_step_ops(coroutine_here())->on_full_link(coroutine_here());
    return limit_refuse(rt->limits, LIMIT_SEND_QUEUE, MESH_EBUSY);
}

/* A link has one limit for small messages and one for large ones. A frame may go as its term, which can be much shorter
 * or longer, so one that may be large needs room under both. */
int signal_admit_message(struct runtime *rt, mesh_bytes node, mesh_term message, size_t extra, enum send_rank rank)
{
    if (!frame_is(message))
        return signal_admit(rt, node, extra + message.len, rank);
    const size_t most = extra + max_u64(message.len, frame_term_room(message));
    const int rc = most > SIGNAL_SMALL_BYTES ? signal_admit(rt, node, 0, rank) : MESH_OK;
    return rc == MESH_OK ? signal_admit(rt, node, most, rank) : rc;
}

int signal_push_to_pid(struct runtime *rt, struct worker *w, const mesh_pid *pid, const struct signal *signal)
{
    if (!signal_is_remote(rt, pid))
        return signal_push(rt, w, runtime_number(rt, pid), signal);
    return rt->remote.send != NULL ? rt->remote.send(rt->remote.context, pid, signal) : MESH_ENOPROCESS;
}

/* In a durable step, queues the signal until the step is saved, sets *rc and returns true. Otherwise returns false. */
static bool signal_try_gate(struct runtime *rt, const mesh_pid *pid, const struct signal *signal, int *rc)
{
    struct coroutine *c = coroutine_here();
    if (__builtin_expect(c == NULL || c->step == NULL || c->self.runtime != rt, 1))
        return false;
    coroutine_note_send(c);
    if (!signal_is_remote(rt, pid) && !route_is_alive(rt, runtime_number(rt, pid)))
        return false;
    *rc = coroutine_step_ops(c)->signal(c, pid, signal);
    return true;
}

/* Sends a signal that needs no monitor or link. */
static int signal_send_to_pid(struct runtime *rt, const mesh_pid *pid, struct signal *signal)
{
    int rc;
    signal->from = signal_running(rt);
    if (signal_try_gate(rt, pid, signal, &rc))
        return rc;
    if (!signal_is_remote(rt, pid))
        return signal_send(rt, runtime_number(rt, pid), signal);
    return signal_push_to_pid(rt, NULL, pid, signal);
}

int signal_info(struct runtime *rt, const mesh_pid *pid, mesh_term message, enum send_rank rank)
{
    struct signal signal = {.kind = MESSAGE_INFO, .term = message};
    const bool is_remote = signal_is_remote(rt, pid);
    int rc = is_remote ? signal_admit_message(rt, mesh_str(pid->node), message, 0, rank) : MESH_OK;
    if (rc == MESH_OK && is_remote && rank == SEND_ONE_WAY)
        rc = routing_take_credit(&rt->routing, &(struct call_server){.pid = pid});
    return rc == MESH_OK ? signal_send_to_pid(rt, pid, &signal) : rc;
}

int signal_exit(struct runtime *rt, const mesh_pid *pid, mesh_term reason)
{
    struct signal signal = {.kind = MESSAGE_EXIT, .term = reason};
    if (signal_is_atom(reason, "kill"))
        signal.code = EXIT_KILL;
    return signal_send_to_pid(rt, pid, &signal);
}

/* Sends the calling process a DOWN or an EXIT for a process that does not exist. */
static int signal_answer_self(struct mesh_process *self, const mesh_pid *pid, struct signal signal)
{
    struct runtime *rt = self->runtime;
    uint8_t space[MESSAGE_INLINE];
    signal.term = process_atom_term(signal_is_remote(rt, pid) ? "noconnection" : "noproc", space);
    LOCAL_BUF(who);
    int rc = mesh_put_pid(&who, pid);
    if (rc != MESH_OK)
        return rc;
    signal.who = block_copy(who.data, who.len);
    rc = signal.who != NULL ? signal_send(rt, actor_number(self->actor), &signal) : MESH_ENOMEM;
    block_release(signal.who);
    return rc;
}

/* Sends a monitor or link signal, and sets *number to the target's number, or 0. MESH_ENOPROCESS: no such target. */
static int signal_relate(struct runtime *rt, const mesh_pid *pid, const struct signal *signal, uint64_t *number)
{
    if (signal_is_remote(rt, pid))
        return rt->remote.relate != NULL ? rt->remote.relate(rt->remote.context, pid, signal, number) : MESH_ENOPROCESS;
    *number = runtime_number(rt, pid);
    return *number != 0 ? signal_send(rt, *number, signal) : MESH_ENOPROCESS;
}

int signal_monitor(struct mesh_process *self, const mesh_pid *pid, mesh_ref *ref)
{
    struct runtime *rt = self->runtime;
    uint64_t number = 0;
    const uint32_t count = self->actor->relations != NULL ? self->actor->relations->watching.count : 0;
    if (count >= rt->max_relations && count >= rt->max_relations + runtime_live(rt))
        return limit_refuse(rt->limits, LIMIT_MONITORS, MESH_ELIMIT);
    const struct signal signal = {.kind = MESSAGE_MONITOR, .from = actor_number(self->actor), .ref = runtime_ref(rt)};
    int rc = signal_relate(rt, pid, &signal, &number);
    if (rc == MESH_ENOPROCESS)
        rc = signal_answer_self(self, pid, (struct signal){.kind = MESSAGE_DOWN, .from = number, .ref = signal.ref});
    if (rc != MESH_OK)
        return rc;
    relation_add(&relations_of(self->actor)->watching, number, signal.ref);
    runtime_make_ref(rt, signal.ref, ref);
    return MESH_OK;
}

int signal_demonitor(struct mesh_process *self, const mesh_ref *ref)
{
    struct relations *relations = self->actor->relations;
    const uint64_t number = runtime_ref_number(self->runtime, ref);
    const struct relation *found =
        relations != NULL && number != 0 ? relation_find(&relations->watching, 0, number) : NULL;
    if (found == NULL)
        return MESH_OK;
    const struct relation watched = *found;
    relation_remove(&relations->watching, watched.pid, watched.ref);
    const struct signal signal = {.kind = MESSAGE_DEMONITOR, .from = actor_number(self->actor), .ref = watched.ref};
    if (watched.pid != 0)
        signal_send(self->runtime, watched.pid, &signal);
    return MESH_OK;
}

/* Returns the integer that identifies a process in links and monitors (a local proxy's, if it is remote), or 0. */
static uint64_t signal_number_of(struct runtime *rt, const mesh_pid *pid)
{
    if (!signal_is_remote(rt, pid))
        return runtime_number(rt, pid);
    return rt->remote.find != NULL ? rt->remote.find(rt->remote.context, pid) : 0;
}

int signal_link(struct mesh_process *self, const mesh_pid *pid)
{
    struct runtime *rt = self->runtime;
    uint64_t number = signal_number_of(rt, pid), me = actor_number(self->actor);
    if (number == me)
        return MESH_OK;
    if (number != 0 && relation_has(&relations_of(self->actor)->links, number, 0))
        return MESH_OK;
    const struct signal signal = {.kind = MESSAGE_LINK, .from = me};
    int rc = signal_relate(rt, pid, &signal, &number);
    if (rc == MESH_ENOPROCESS)
        rc = signal_answer_self(self, pid, (struct signal){.kind = MESSAGE_EXIT, .from = number, .by_link = true});
    if (rc == MESH_OK && number != 0)
        relation_add(&relations_of(self->actor)->links, number, 0);
    return rc;
}

int signal_unlink(struct mesh_process *self, const mesh_pid *pid)
{
    uint64_t number = signal_number_of(self->runtime, pid);
    struct relations *relations = self->actor->relations;
    if (number == 0 || relations == NULL || !relation_remove(&relations->links, number, 0))
        return MESH_OK;
    const struct signal signal = {.kind = MESSAGE_UNLINK, .from = actor_number(self->actor)};
    signal_send(self->runtime, number, &signal);
    route_end_interruption(self->runtime, self->actor);
    return MESH_OK;
}
