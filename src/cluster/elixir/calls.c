/* Encoding of the rpcs that this node makes to Elixir Mesh nodes. A call that cannot be encoded for lack of memory is
 * not sent, and times out.
 *
 * Elixir Mesh has no functions for several capabilities or shards at once, so those calls pass one of its functions to
 * lists:map or lists:zipwith. Shared capabilities are placed by modulo: of n nodes sorted by name, node `shard rem n`
 * owns a shard. */
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/term/wire.h"
#include "cluster/elixir/state.h"

#define ELIXIR_CALL_CAPABILITIES "Elixir.Mesh.Cluster.Capabilities"
#define ELIXIR_CALL_REBALANCING "Elixir.Mesh.Cluster.Rebalancing"
#define ELIXIR_CALL_OWNERS "Elixir.Mesh.Actors.ActorOwnerSupervisor"
#define ELIXIR_CALL_UPDATE "update_capabilities_from_remote"

/* The pattern of the id of a node's lock of sync_shards. All C nodes are one requester, so they share the lock. */
#define ELIXIR_CALL_LOCK "{{Mesh.Actors.ActorOwnerSupervisor, :sync_shards, ~a}, :mesh}"

static const struct {
    const char *module, *function;
    const char *applied; /* the function that is passed to `function` as a fun, or NULL */
} elixir_call_targets[] = {
    [CALL_PROBE] = {"Elixir.Process", "whereis", NULL},
    [CALL_SETTINGS] = {"Elixir.Application", "get_all_env", NULL},
    [CALL_ANNOUNCE] = {ELIXIR_CALL_CAPABILITIES, ELIXIR_CALL_UPDATE, NULL},
    [CALL_AWAIT_LINKS] = {"sys", "get_state", NULL},
    [CALL_AWAIT_LOCK] = {"global", "trans", NULL},
    [CALL_START_OWNERS] = {"lists", "zipwith", "start_child"},
    [CALL_NAMES] = {"Elixir.Mesh", "all_capabilities", NULL},
    [CALL_MODES] = {"lists", "map", "rebalancing?"},
    [CALL_ROWS] = {"lists", "map", "nodes_for"},
    [CALL_CONNECTED] = {"Elixir.Node", "list", NULL},
    [CALL_STOP] = {ELIXIR_CALL_REBALANCING, "stop_actors_for_shards_local", NULL},
    [CALL_SYNC] = {ELIXIR_CALL_OWNERS, "sync_shards", NULL},
};

const char *elixir_call_name(enum call_kind kind)
{
    return elixir_call_targets[kind].applied != NULL ? elixir_call_targets[kind].applied
                                                     : elixir_call_targets[kind].function;
}

/* Sends a call to the peer, and returns its number. `built` is the error code from encoding args. */
static uint32_t elixir_call_send(struct elixir *e, const struct elixir_peer *p, const char *module,
                                 const char *function, int built, const mesh_buf *args)
{
    e->last_number += e->last_number == UINT32_MAX ? 2 : 1;
    const struct elixir_call call = {mesh_str(p->name), e->last_number, module, function, mesh_buf_term(args)};
    if (built == MESH_OK)
        e->ops.call(e->context, &call);
    return call.number;
}

/* ---- arguments ---- */

/* Encodes the external fun Module:Function/Arity. */
static int elixir_call_put_fun(mesh_buf *out, const char *module, const char *function, uint8_t arity)
{
    const uint8_t tag = TAG_EXPORT;
    int rc = mesh_buf_append(out, &tag, 1);
    rc = rc ? rc : mesh_put_atom(out, mesh_str(module));
    rc = rc ? rc : mesh_put_atom(out, mesh_str(function));
    return rc ? rc : mesh_put_uint(out, arity);
}

/* Encodes the names as a list of atoms. NULL gives the empty list. */
static int elixir_call_put_names(const struct elixir_names *names, mesh_buf *out)
{
    LOCAL_ITEMS(atoms);
    for (size_t i = 0; names != NULL && i < names->count; i++)
        ITEMS_ADD(&atoms, "~a", names->at[i]);
    return items_finish(&atoms, out);
}

/* Encodes the arguments [Node, Capabilities], which set a node's entry in the peer's table. */
static int elixir_call_put_update(mesh_bytes node, const struct elixir_names *has, mesh_buf *out)
{
    LOCAL_BUF(list);
    const int rc = elixir_call_put_names(has, &list);
    return rc ? rc : mesh_build(out, "[~a, ~t]", node, mesh_buf_term(&list));
}

static int elixir_call_put_own(const struct elixir *e, mesh_buf *out)
{
    struct elixir_names names = {.count = 0};
    for (const struct elixir_own *own = e->own; own != NULL && names.count < ELIXIR_CAPABILITIES_MAX; own = own->next)
        if (own->active)
            names.at[names.count++] = mesh_str(own->name);
    return elixir_call_put_update(mesh_str(e->self), &names, out);
}

/* Encodes the arguments [Fun, Capabilities], with which lists:map applies a function to each capability. */
static int elixir_call_put_map(const struct elixir_peer *p, const char *module, enum call_kind kind, mesh_buf *out)
{
    LOCAL_BUF(fun);
    const int rc = elixir_call_put_fun(&fun, module, elixir_call_name(kind), 1);
    return rc ? rc : mesh_build(out, "[~t, ~t]", mesh_buf_term(&fun), mesh_buf_term(&p->checkup.names));
}

/* Encodes the arguments [Id, Fun, Nodes, Retries] of a call that takes the lock of sync_shards and frees it. The call
 * returns `aborted` if the lock is taken. */
static int elixir_call_put_lock(const struct elixir_peer *p, mesh_buf *out)
{
    LOCAL_BUF(fun);
    const int rc = elixir_call_put_fun(&fun, "erlang", "node", 0);
    return rc ? rc
              : mesh_build(out, "[" ELIXIR_CALL_LOCK ", ~t, [~a], 0]", mesh_str(p->name), mesh_buf_term(&fun),
                           mesh_str(p->name));
}

/* Encodes the arguments [Fun, Supervisors, Children], which start an owner process for each shard that the peer owns
 * after the announcement. One owner serves a shard for all capabilities. */
static int elixir_call_put_owners(const struct elixir *e, const struct elixir_peer *p, mesh_buf *out)
{
    uint64_t owned[ELIXIR_WORDS] = {0};
    for (const struct elixir_own *own = e->own; own != NULL; own = own->next) {
        const size_t at = elixir_own_index(own, p->name);
        for (size_t s = at; own->unprepared && at < own->count && s < p->shards; s += own->count)
            owned[s / 64] |= UINT64_C(1) << s % 64;
    }
    LOCAL_ITEMS(supervisors);
    LOCAL_ITEMS(children);
    for (uint32_t s = 0; s < p->shards; s++) {
        if (!(owned[s / 64] >> s % 64 & 1))
            continue;
        ITEMS_ADD(&supervisors, "~a", ELIXIR_CALL_OWNERS);
        ITEMS_ADD(&children, "{Mesh.Actors.ActorOwner, ~u}", s);
    }
    mesh_term first, second;
    LOCAL_BUF(fun);
    int rc = elixir_call_put_fun(&fun, "Elixir.DynamicSupervisor", elixir_call_name(CALL_START_OWNERS), 2);
    rc = rc ? rc : items_list(&supervisors, &first);
    rc = rc ? rc : items_list(&children, &second);
    return rc ? rc : mesh_build(out, "[~t, ~t, ~t]", mesh_buf_term(&fun), first, second);
}

/* Encodes the arguments [Apply, Funs, Arguments] of a call that takes the lock of sync_shards if it is still free, and
 * starts the owners. Without the lock, a sleeping pass over all shards could wake up meanwhile and stop them. The lock
 * is freed when the rpc's process ends. */
static int elixir_call_put_locked_owners(const struct elixir *e, const struct elixir_peer *p, mesh_buf *out)
{
    LOCAL_BUF(apply);
    LOCAL_BUF(lock);
    LOCAL_BUF(start);
    LOCAL_BUF(owners);
    int rc = elixir_call_put_fun(&apply, "erlang", "apply", 2);
    rc = rc ? rc : elixir_call_put_fun(&lock, "global", "set_lock", 3);
    rc = rc ? rc : elixir_call_put_fun(&start, "lists", "zipwith", 3);
    rc = rc ? rc : elixir_call_put_owners(e, p, &owners);
    return rc ? rc
              : mesh_build(out, "[~t, [~t, ~t], [[" ELIXIR_CALL_LOCK ", [~a], 0], ~t]]", mesh_buf_term(&apply),
                           mesh_buf_term(&lock), mesh_buf_term(&start), mesh_str(p->name), mesh_str(p->name),
                           mesh_buf_term(&owners));
}

/* Encodes the arguments [[{Shard, Capability}], Epoch], which stop the actors of the shards that the peer does not own.
 * The epoch only appears in the peer's log. */
static int elixir_call_put_misplaced(const struct elixir *e, const struct elixir_peer *p, mesh_buf *out)
{
    mesh_term list;
    LOCAL_ITEMS(shards);
    for (const struct elixir_own *own = e->own; own != NULL; own = own->next) {
        if (!checkup_settles(e, p, own))
            continue;
        const size_t at = elixir_own_index(own, p->name);
        for (uint32_t s = 0; s < p->shards; s++)
            if (s % own->count != at)
                ITEMS_ADD(&shards, "{~u, ~a}", s, mesh_str(own->name));
    }
    const int rc = items_list(&shards, &list);
    return rc ? rc : mesh_build(out, "[~t, ~u]", list, e->version);
}

static int elixir_call_put_arguments(const struct elixir *e, const struct elixir_peer *p, enum call_kind kind,
                                     mesh_buf *out)
{
    switch (kind) {
    case CALL_PROBE:
        return mesh_build(out, "[~a]", ELIXIR_CALL_CAPABILITIES);
    case CALL_SETTINGS:
        return mesh_build(out, "[:mesh]");
    case CALL_ANNOUNCE:
        return elixir_call_put_own(e, out);
    case CALL_AWAIT_LINKS:
        return mesh_build(out, "[Mesh.Cluster.Membership]");
    case CALL_AWAIT_LOCK:
        return elixir_call_put_lock(p, out);
    case CALL_START_OWNERS:
        return elixir_call_put_locked_owners(e, p, out);
    case CALL_MODES:
        return elixir_call_put_map(p, ELIXIR_CALL_REBALANCING, kind, out);
    case CALL_ROWS:
        return elixir_call_put_map(p, "Elixir.Mesh", kind, out);
    case CALL_STOP:
        return elixir_call_put_misplaced(e, p, out);
    default:
        return mesh_put_empty(out);
    }
}

/* ---- calls ---- */

void elixir_call_start(struct elixir *e, struct elixir_peer *p, enum call_kind kind, uint64_t now_ms)
{
    LOCAL_BUF(args);
    const int rc = elixir_call_put_arguments(e, p, kind, &args);
    p->call = kind;
    p->until_ms = now_ms + (kind == CALL_STOP || kind == CALL_SYNC ? SETTLE_CALL_MS : ELIXIR_CALL_MS);
    p->number = elixir_call_send(e, p, elixir_call_targets[kind].module, elixir_call_targets[kind].function, rc, &args);
}

void elixir_call_correct(struct elixir *e, const struct elixir_peer *p, mesh_bytes node, const struct elixir_names *has)
{
    LOCAL_BUF(args);
    const int rc = elixir_call_put_update(node, has, &args);
    elixir_call_send(e, p, ELIXIR_CALL_CAPABILITIES, ELIXIR_CALL_UPDATE, rc, &args);
}

void elixir_call_republish(struct elixir *e, const struct elixir_peer *p, mesh_term nodes,
                           const struct elixir_names *has)
{
    LOCAL_BUF(update);
    LOCAL_BUF(args);
    int rc = elixir_call_put_update(mesh_str(p->name), has, &update);
    rc = rc ? rc
            : mesh_build(&args, "[~t, ~a, ~a, ~t]", nodes, ELIXIR_CALL_CAPABILITIES, ELIXIR_CALL_UPDATE,
                         mesh_buf_term(&update));
    elixir_call_send(e, p, "erpc", "multicast", rc, &args);
}

void elixir_call_release(struct elixir *e, const struct elixir_peer *p, const struct elixir_names *names)
{
    LOCAL_BUF(list);
    LOCAL_BUF(args);
    int rc = elixir_call_put_names(names, &list);
    rc = rc ? rc : mesh_build(&args, "[~t]", mesh_buf_term(&list));
    elixir_call_send(e, p, ELIXIR_CALL_REBALANCING, "exit_rebalancing_mode_local", rc, &args);
}
