/* The steps of the emergency drain after a fatal signal (crash_drain.h). The crashed id is already in quarantine.
 *
 * The steps are those of a normal stop (leaving.c), with two differences. Any step may hang on a lock that a crashed
 * thread holds, so each runs on a thread of its own, and the next begins at a fixed time. And there is no time to wait
 * for a failing hand-off: suspended handlers are interrupted, and finally the states go to this node's store
 * (actor/state/release.h). */
#include "node/assembly/emergency.h"

#include "actor/runtime/crash/crash_drain.h"
#include "actor/runtime/runtime.h"
#include "actor/state/release.h"
#include "base/util/clock.h"
#include "base/util/defs/drain_times.h"
#include "base/util/durations.h"
#include "net/remote/remote.h"
#include "node/core/calls/callables.h"
#include "node/core/drain.h"
#include "node/core/leaving.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/storage/quarantine_store.h"

/* Runs one step on a thread of its own. Returns false if the step has not ended by its deadline. */
static bool emergency_step(struct mesh_node *node, void (*step)(void *node), enum crash_deadline which)
{
    return crash_run_until(&node->runtime, step, node, crash_deadline_ns(&node->runtime, which));
}

/* Hands the processes to peers. Returns early only on success, if a hand-off is pointless, or if a normal stop has
 * given up. */
static void emergency_hand_over(void *arg)
{
    struct mesh_node *node = arg;
    links_announce_crash(node->membership);
    /* A lone node would only pass the states to its own store, which takes one commit for each. */
    const bool is_pointless = !node->runtime.kinds.snapshots->in_memory && leaving_is_alone(node);
    if (!is_pointless && leaving_drain(node, DRAIN_TIME_CRASH_MAX_MS, true, NULL) != MESH_ETIMEOUT)
        return;
    spares_save(&node->runtime); /* a normal stop may be releasing shards */
    runtime_end_processes(&node->runtime, 0);
}

static void emergency_interrupt(void *arg)
{
    struct mesh_node *node = arg;
    runtime_close_shards(&node->runtime);
    emergency_hand_over(node);
}

/* Waits for the calls that this node's clients have begun, which their processes answer from their new nodes. */
static void emergency_finish_calls(void *arg)
{
    struct mesh_node *node = arg;
    const uint64_t until_ns = crash_deadline_ns(&node->runtime, CRASH_CLOSED);
    leaving_finish_replies(node, until_ns);
    runtime_finish_calls(&node->runtime, until_ns);
    (void)leaving_finish_casts(node, until_ns);
    membership_close(node->membership);
}

static void emergency_give_up(void *arg)
{
    struct mesh_node *node = arg;
    spares_save(&node->runtime);
    membership_close(node->membership);
    log_write(&node->runtime.log, MESH_LOG_WARN, "stopping before handover is complete",
              log_number("drain_ms", node->runtime.options.drain_ms));
}

static void emergency_leave_cluster(struct mesh_node *node)
{
    const bool drained = emergency_step(node, emergency_hand_over, CRASH_HANDED_OVER) ||
                         emergency_step(node, emergency_interrupt, CRASH_INTERRUPTED);
    (void)emergency_step(node, drained ? emergency_finish_calls : emergency_give_up, CRASH_CLOSED);
}

static void emergency_save(void *arg)
{
    struct mesh_node *node = arg;
    remote_close(node->remote);
    const uint64_t until_ns = crash_deadline_ns(&node->runtime, CRASH_SAVED);
    runtime_end_processes(&node->runtime, (uint32_t)duration_ms_between(clock_now_ns(), until_ns));
    /* A slow store may still lack the quarantine record, without which the next start would crash again. */
    (void)quarantine_store_await(node->quarantine_store, crash_deadline_ns(&node->runtime, CRASH_SAVED));
}

static void emergency_report(void *node)
{
    (void)drain_report(node);
}

static void emergency_flush_program(void *arg)
{
    const mesh_node_options *options = &((struct mesh_node *)arg)->runtime.options;
    options->crash_flush(options->crash_context);
}

/* Closes the links, so that peers learn of the node's end even while a long core dump keeps the sockets open. */
static void emergency_flush_links(void *arg)
{
    struct mesh_node *node = arg;
    const uint64_t until_ns = crash_deadline_ns(&node->runtime, (CRASH_REPORTED + CRASH_FLUSHED) / 2);
    char peer[MESH_NAME_SIZE];
    callables_close(node->callables);
    (void)node->transport.ops->stop(node->transport.context, until_ns, peer);
}

void emergency_drain(struct runtime *rt)
{
    struct mesh_node *node = rt->owner;
    if (node->membership != NULL)
        emergency_leave_cluster(node);
    (void)emergency_step(node, emergency_save, CRASH_SAVED);
    (void)emergency_step(node, emergency_report, CRASH_REPORTED);
    if (node->transport.ops != NULL)
        (void)emergency_step(node, emergency_flush_links, (CRASH_REPORTED + CRASH_FLUSHED) / 2);
    if (rt->options.crash_flush != NULL)
        (void)emergency_step(node, emergency_flush_program, CRASH_FLUSHED);
}
