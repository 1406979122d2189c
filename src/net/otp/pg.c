/* The pg protocol between the scope processes of different nodes. pg.h describes the messages. */
#include "net/otp/pg_state.h"

#include <assert.h>
#include <stdlib.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"

enum {
    PG_BATCH_BYTES = 256 << 10, /* the limit on the names and pids in one message, unless max_message is less */
    PG_BATCH_MIN = 32,          /* the pids that a batch may always hold; links allow that much beyond max_message */
    PG_PID_BYTES = 16           /* the most bytes of an encoded pid, without its node's name */
};

/* ---- lifecycle --------------------------------------------------------------------------------------------------- */

struct pg *pg_create(const struct pg_config *config)
{
    struct pg *pg = must_calloc(1, sizeof *pg);
    pg->config = *config;
    if (config->max_message == 0 || config->max_message > PG_BATCH_BYTES)
        pg->config.max_message = PG_BATCH_BYTES;
    list_init(&pg->peers);
    list_init(&pg->self.sets);
    return pg;
}

static void pg_drop_peer(struct hash_node *b)
{
    mesh_buf_fini(&((struct pg_peer *)b)->watcher);
    free(b);
}

void pg_destroy(struct pg *pg)
{
    pg_members_fini(pg);
    hash_table_fini(&pg->by_name, pg_drop_peer);
    free(pg);
}

static uint64_t pg_hash_name(const struct pg *pg, mesh_bytes name)
{
    return siphash13(pg->config.key, name.data, name.len);
}

static struct pg_peer *pg_peer_find(const struct pg *pg, mesh_bytes name)
{
    struct hash_node *b = hash_table_find(&pg->by_name, pg_hash_name(pg, name));
    while (b != NULL && !bytes_equal(mesh_str(((struct pg_peer *)b)->name), name))
        b = hash_table_find_next(b);
    return (struct pg_peer *)b;
}

/* ---- outgoing messages ------------------------------------------------------------------------------------------- */

static mesh_pid pg_self(const struct pg *pg)
{
    return service_pid(pg->config.service, pg->config.number);
}

/* Sends a control message from this scope to the peer's scope process, by pid or by name. */
static void pg_emit(const struct pg *pg, const struct pg_peer *p, bool by_pid, int built, struct control c)
{
    const struct service *s = pg->config.service;
    LOCAL_BUF(from);
    LOCAL_BUF(to);
    built = built ? built : service_put_pid(s, &from, pg->config.number);
    if (built == MESH_OK)
        built = by_pid ? mesh_put_pid(&to, &p->process) : mesh_put_atom(&to, mesh_str(pg->config.name));
    c.from = mesh_buf_term(&from);
    c.to = mesh_buf_term(&to);
    service_emit(s, mesh_str(p->name), built, &c);
}

/* Sends to the peer's scope process: by pid if known, otherwise by name. */
static void pg_send(const struct pg *pg, const struct pg_peer *p, int built, const mesh_buf *message)
{
    const bool by_pid = p->process.number != 0;
    struct control c = {.kind = by_pid ? CONTROL_SEND : CONTROL_SEND_NAME, .message = mesh_buf_term(message)};
    pg_emit(pg, p, by_pid, built, c);
}

/* Whether a peer may learn of a local member with this capability. If it may not, the member is recorded as
 * withheld. */
static bool pg_shows(const struct pg *pg, const struct pg_peer *p, const char *capability)
{
    if (access_allows(p->access, capability))
        return true;
    struct pg_withheld *withheld = &pg->config.shared->withheld;
    withheld->access = p->access;
    withheld->capability = capability;
    memcpy(withheld->peer, p->name, sizeof withheld->peer);
    return false;
}

/* Sends a message about a local member to every peer that has been sent the local members, and may see this one. */
static void pg_broadcast(const struct pg *pg, const char *capability, int built, const mesh_buf *message)
{
    LIST_FOR_EACH (const struct pg_peer, p, &pg->peers, in)
        if (p->sync_sent && pg_shows(pg, p, capability))
            pg_send(pg, p, built, message);
}

static void pg_discover(const struct pg *pg, const struct pg_peer *p)
{
    const mesh_pid self = pg_self(pg);
    LOCAL_BUF(message);
    const int built = mesh_build(&message, "{:discover, ~p}", &self);
    pg_send(pg, p, built, &message);
}

/* Sends a CONTROL_MONITOR or CONTROL_DEMONITOR with a reference number to the peer's scope process. */
static void pg_send_monitor(const struct pg *pg, const struct pg_peer *p, enum control_kind kind, uint64_t number,
                            bool by_pid)
{
    const struct service *s = pg->config.service;
    mesh_ref ref = {.creation = s->creation,
                    .count = 3,
                    .words = {(uint32_t)number & 0x3ffff, (uint32_t)(number >> 18), pg->config.ref_word}};
    LOCAL_BUF(r);
    memcpy(ref.node, s->self, sizeof s->self);
    const int built = mesh_put_ref(&r, &ref);
    pg_emit(pg, p, by_pid, built, (struct control){.kind = kind, .ref = mesh_buf_term(&r)});
}

/* Monitors the peer's scope process, by pid if known, otherwise by name. Returns the reference number. */
static uint64_t pg_monitor(struct pg *pg, const struct pg_peer *p)
{
    const uint64_t number = ++pg->config.shared->last_ref;
    pg_send_monitor(pg, p, CONTROL_MONITOR, number, p->process.number != 0);
    return number;
}

/* Fires the monitor that the peer's scope process has on this scope. */
static void pg_send_down(const struct pg *pg, const struct pg_peer *p)
{
    assert(!p->is_mesh && p->process.number != 0);
    LOCAL_BUF(reason);
    const int built = mesh_put_atom(&reason, mesh_str("noproc"));
    const struct control c = {
        .kind = CONTROL_DOWN, .ref = mesh_buf_term(&p->watcher), .message = mesh_buf_term(&reason)};
    pg_emit(pg, p, true, built, c);
}

void pg_exit(struct pg *pg)
{
    assert(!pg_has_local_members(pg));
    LIST_FOR_EACH (const struct pg_peer, p, &pg->peers, in) {
        if (p->name_monitor != 0 && !p->is_mesh)
            pg_send_monitor(pg, p, CONTROL_DEMONITOR, p->name_monitor, false);
        if (p->pid_monitor != 0)
            pg_send_monitor(pg, p, CONTROL_DEMONITOR, p->pid_monitor, true);
        if (p->watcher.len > 0)
            pg_send_down(pg, p);
    }
}

static bool pg_shows_member(const struct pg *pg, const struct pg_peer *p, uint64_t number)
{
    return p->access == NULL || pg_shows(pg, p, pg_capability_of(pg, number));
}

/* Writes the list of those local pids that a peer may see into the empty buffer, which stays empty if there is none. */
static int pg_put_numbers(const struct pg *pg, const struct pg_peer *p, mesh_buf *out, const uint64_t *numbers,
                          uint32_t count)
{
    uint32_t shown = 0;
    for (uint32_t i = 0; i < count; i++)
        shown += pg_shows_member(pg, p, numbers[i]);
    if (shown == 0)
        return MESH_OK;
    mesh_pid pid = pg_self(pg);
    int rc = mesh_put_list(out, shown);
    for (uint32_t i = 0; rc == MESH_OK && i < count; i++) {
        pid.number = numbers[i];
        if (pg_shows_member(pg, p, pid.number))
            rc = mesh_put_pid(out, &pid);
    }
    return rc ? rc : mesh_put_empty(out);
}

/* Returns how many local pids fit into a message that has `used` bytes. */
static uint32_t pg_room_for_pids(const struct pg *pg, size_t used)
{
    const size_t max = pg->config.max_message, each = PG_PID_BYTES + service_self(pg->config.service).len;
    return used < max ? (uint32_t)((max - used) / each) : 0;
}

/* Sends the members of one group as join messages of bounded size. */
static void pg_send_joins(const struct pg *pg, const struct pg_peer *p, const struct pg_member_set *s)
{
    assert(s->peer == &pg->self);
    const mesh_pid self = pg_self(pg);
    const uint32_t room = pg_room_for_pids(pg, s->group->len), batch = room > PG_BATCH_MIN ? room : PG_BATCH_MIN;
    for (uint32_t at = 0; at < s->numbers.count; at += batch) {
        const uint32_t left = s->numbers.count - at, count = left < batch ? left : batch;
        LOCAL_BUF(pids);
        LOCAL_BUF(message);
        int built = pg_put_numbers(pg, p, &pids, s->numbers.numbers + at, count);
        if (built == MESH_OK && pids.len == 0)
            continue;
        if (built == MESH_OK)
            built = mesh_build(&message, "{:join, ~p, ~t, ~t}", &self, pg_group_term(s->group), mesh_buf_term(&pids));
        pg_send(pg, p, built, &message);
    }
}

/* Appends [{Group, Pids}, ...] with the groups that fit into the sync message. The others get `late` set. */
static int pg_put_sets(struct pg *pg, const struct pg_peer *p, mesh_buf *out)
{
    LOCAL_ITEMS(sets);
    LIST_FOR_EACH (struct pg_member_set, s, &pg->self.sets, in) {
        s->late = s->numbers.count > pg_room_for_pids(pg, sets.all.len + s->group->len);
        if (s->late)
            continue;
        LOCAL_BUF(pids);
        const int rc = pg_put_numbers(pg, p, &pids, s->numbers.numbers, s->numbers.count);
        if (rc != MESH_OK)
            return rc;
        if (pids.len > 0)
            ITEMS_ADD(&sets, "{~t, ~t}", pg_group_term(s->group), mesh_buf_term(&pids));
    }
    return items_finish(&sets, out);
}

/* Sends all local members to a peer: a sync message, and then joins for the groups that do not fit into it. */
static void pg_send_sync(struct pg *pg, struct pg_peer *p)
{
    const mesh_pid self = pg_self(pg);
    LOCAL_BUF(list);
    LOCAL_BUF(message);
    int built = pg_put_sets(pg, p, &list);
    built = built ? built : mesh_build(&message, "{:\"$gen_cast\", {:sync, ~p, ~t}}", &self, mesh_buf_term(&list));
    pg_send(pg, p, built, &message);
    LIST_FOR_EACH (struct pg_member_set, s, &pg->self.sets, in)
        if (s->late)
            pg_send_joins(pg, p, s);
    p->sync_sent = true;
}

/* ---- peers ------------------------------------------------------------------------------------------------------- */

void pg_peer_up(struct pg *pg, mesh_bytes peer, bool is_mesh, struct access *access)
{
    if (pg_peer_find(pg, peer) != NULL || peer.len > NAME_MAX_BYTES)
        return;
    struct pg_peer *p = must_calloc(1, sizeof *p);
    p->hashed.hash = pg_hash_name(pg, peer);
    p->is_mesh = is_mesh;
    p->access = access;
    list_init(&p->sets);
    mesh_buf_init(&p->watcher);
    memcpy(p->name, peer.data, peer.len);
    hash_table_must_add(&pg->by_name, &p->hashed);
    list_append(&pg->peers, &p->in);
    p->name_monitor = pg_monitor(pg, p);
    pg_discover(pg, p);
}

void pg_peer_down(struct pg *pg, mesh_bytes peer)
{
    struct pg_peer *p = pg_peer_find(pg, peer);
    if (p == NULL)
        return;
    pg_clear(pg, p);
    list_remove(&p->in);
    hash_table_remove(&pg->by_name, &p->hashed);
    pg_drop_peer(&p->hashed);
}

static void pg_forget_process(struct pg *pg, struct pg_peer *p)
{
    pg_clear(pg, p);
    mesh_buf_clear(&p->watcher);
    p->process.number = p->pid_monitor = 0;
    p->sync_sent = false;
}

/* Records and monitors the peer's scope process. Returns false if it is known already. */
static bool pg_learn_process(struct pg *pg, struct pg_peer *p, const mesh_pid *process)
{
    if (mesh_pid_equal(&p->process, process))
        return false;
    pg_forget_process(pg, p);
    p->process = *process;
    p->pid_monitor = p->is_mesh ? 0 : pg_monitor(pg, p);
    return true;
}

void pg_down(struct pg *pg, mesh_bytes peer, const struct control *down)
{
    struct pg_peer *p = pg_peer_find(pg, peer);
    mesh_reader r = mesh_reader_of(down->ref);
    mesh_ref ref;
    if (p == NULL || mesh_read_ref(&r, &ref) != MESH_OK || ref.count != 3)
        return;
    const uint64_t number = (uint64_t)ref.words[1] << 18 | ref.words[0];
    if (number == p->name_monitor && number != 0) {
        p->settled = true;
        p->name_monitor = 0;
    }
    if (number == p->pid_monitor && number != 0)
        pg_forget_process(pg, p);
}

void pg_monitored(struct pg *pg, mesh_bytes peer, const struct control *monitor)
{
    struct pg_peer *p = pg_peer_find(pg, peer);
    mesh_pid from;
    if (p == NULL || p->is_mesh || p->process.number == 0 || mesh_match(monitor->from, "~p", &from) != MESH_OK ||
        !mesh_pid_equal(&from, &p->process))
        return;
    mesh_buf_clear(&p->watcher);
    (void)mesh_put_term(&p->watcher, monitor->ref); /* if this fails, the peer gets no DOWN until it disconnects */
}

/* ---- incoming messages ------------------------------------------------------------------------------------------- */

static void pg_change(struct pg *pg, struct pg_peer *p, mesh_term group, mesh_term pid, bool joins)
{
    mesh_reader r = mesh_reader_of(pid);
    mesh_pid member;
    if (mesh_read_pid(&r, &member) != MESH_OK || strcmp(member.node, p->name) != 0)
        return;
    if (!joins)
        pg_remove(pg, p, group, member.number);
    else if (pg->remote_members >= PG_MEMBERS_MAX)
        limit_reached(pg->config.service->limits, LIMIT_GROUP_MEMBERS);
    else if (pg_add(pg, p, group, member.number) == MESH_ENOMEM) /* after reconnecting, the peer resends all */
        pg->config.service->actions->disconnect(pg->config.service->context, mesh_str(p->name));
}

/* Applies a join or a leave of `pids`, which is a pid or a list of pids. */
static void pg_change_all(struct pg *pg, struct pg_peer *p, mesh_term group, mesh_term pids, bool joins)
{
    struct item_cursor at = items_of(pids);
    if (at.rc != MESH_OK)
        pg_change(pg, p, group, pids, joins);
    for (mesh_term pid; items_next(&at, &pid);)
        pg_change(pg, p, group, pid, joins);
}

static void pg_on_leave(struct pg *pg, struct pg_peer *p, mesh_term pids, mesh_term groups)
{
    mesh_reader r = mesh_reader_of(groups);
    mesh_term group;
    uint32_t count;
    if (mesh_read_list(&r, &count) == MESH_OK)
        while (count-- > 0 && mesh_read_element(&r, &group) == MESH_OK)
            pg_change_all(pg, p, group, pids, false);
}

static void pg_on_sync(struct pg *pg, struct pg_peer *p, const mesh_pid *process, mesh_term groups)
{
    mesh_term entry, group, pids;
    (void)pg_learn_process(pg, p, process);
    pg_clear(pg, p);
    p->settled = true;
    for (struct item_cursor at = items_of(groups); items_next(&at, &entry);)
        if (mesh_match(entry, "{~t, ~t}", &group, &pids) == MESH_OK)
            pg_change_all(pg, p, group, pids, true);
}

static void pg_on_discover(struct pg *pg, struct pg_peer *p, const mesh_pid *process)
{
    const bool is_new = pg_learn_process(pg, p, process);
    pg_send_sync(pg, p);
    if (is_new)
        pg_discover(pg, p);
}

static bool pg_is_of_peer(const struct pg_peer *p, const mesh_pid *pid)
{
    return pid->number != 0 && strcmp(pid->node, p->name) == 0;
}

void pg_message(struct pg *pg, mesh_bytes peer, mesh_term message)
{
    struct pg_peer *p = pg_peer_find(pg, peer);
    mesh_pid from;
    mesh_term a, b;
    if (p == NULL)
        return;
    if ((mesh_match(message, "{:discover, ~p}", &from) == MESH_OK ||
         mesh_match(message, "{:discover, ~p, ~t}", &from, &a) == MESH_OK) &&
        pg_is_of_peer(p, &from))
        pg_on_discover(pg, p, &from);
    else if (mesh_match(message, "{:\"$gen_cast\", {:sync, ~p, ~t}}", &from, &a) == MESH_OK && pg_is_of_peer(p, &from))
        pg_on_sync(pg, p, &from, a);
    else if (p->process.number == 0)
        return; /* joins and leaves count only from the known scope process */
    else if (mesh_match(message, "{:join, ~p, ~t, ~t}", &from, &a, &b) == MESH_OK && mesh_pid_equal(&p->process, &from))
        pg_change_all(pg, p, a, b, true);
    else if (mesh_match(message, "{:leave, ~p, ~t, ~t}", &from, &a, &b) == MESH_OK &&
             mesh_pid_equal(&p->process, &from))
        pg_on_leave(pg, p, a, b);
}

/* ---- processes of this node -------------------------------------------------------------------------------------- */

int pg_join(struct pg *pg, mesh_term group, uint64_t number, const char *capability)
{
    const mesh_pid self = pg_self(pg), pid = service_pid(pg->config.service, number);
    const int rc = pg_add_local(pg, group, number, capability);
    if (rc != MESH_OK)
        return rc == MESH_EEXISTS ? MESH_OK : rc;
    LOCAL_BUF(message);
    pg_broadcast(pg, capability, mesh_build(&message, "{:join, ~p, ~t, ~p}", &self, group, &pid), &message);
    return MESH_OK;
}

void pg_leave(struct pg *pg, mesh_term group, uint64_t number)
{
    const mesh_pid self = pg_self(pg), pid = service_pid(pg->config.service, number);
    const char *capability = pg_capability_of(pg, number);
    if (!pg_remove_local(pg, group, number))
        return;
    LOCAL_BUF(message);
    pg_broadcast(pg, capability, mesh_build(&message, "{:leave, ~p, ~p, [~t]}", &self, &pid, group), &message);
}

/* Removes a process from as many groups as fit into one message, and encodes the list of those groups. */
static int pg_leave_batch(struct pg *pg, uint64_t number, mesh_buf *list)
{
    const struct pg_group *g;
    LOCAL_ITEMS(groups);
    while ((g = pg_any_group(pg, number)) != NULL &&
           (groups.all.len == 0 || groups.all.len + g->len <= pg->config.max_message)) {
        ITEMS_ADD(&groups, "~t", pg_group_term(g));
        (void)pg_remove_local(pg, pg_group_term(g), number);
    }
    return items_finish(&groups, list);
}

void pg_process_exited(struct pg *pg, uint64_t number)
{
    const mesh_pid self = pg_self(pg), pid = service_pid(pg->config.service, number);
    while (pg_is_member(pg, number)) {
        const char *capability = pg_capability_of(pg, number);
        LOCAL_BUF(list);
        LOCAL_BUF(message);
        int built = pg_leave_batch(pg, number, &list);
        built = built ? built : mesh_build(&message, "{:leave, ~p, ~p, ~t}", &self, &pid, mesh_buf_term(&list));
        pg_broadcast(pg, capability, built, &message);
    }
}

/* ---- queries ----------------------------------------------------------------------------------------------------- */

bool pg_is_settled(const struct pg *pg)
{
    LIST_FOR_EACH (struct pg_peer, p, &pg->peers, in)
        if (!p->settled)
            return false;
    return true;
}

bool pg_has_local_members(const struct pg *pg)
{
    return pg->own.count > 0;
}

bool pg_has(const struct pg *pg, mesh_term group)
{
    return pg_group_find(pg, group) != NULL;
}

bool pg_may_have(const struct pg *pg, mesh_term group, mesh_bytes peer)
{
    const struct pg_peer *p = pg_peer_find(pg, peer);
    const struct pg_group *g = pg_group_find(pg, group);
    const struct pg_member_set *s = g != NULL ? g->sets : NULL;
    while (s != NULL && s->peer != p)
        s = s->next;
    return s != NULL || p == NULL || !p->settled;
}

struct pg_view *pg_get_members(const struct pg *pg, mesh_term group)
{
    const struct pg_group *g = pg_group_find(pg, group);
    size_t parts = 0, numbers = 0;
    for (const struct pg_member_set *s = g != NULL ? g->sets : NULL; s != NULL; s = s->next) {
        parts++;
        numbers += s->numbers.count;
    }
    struct pg_view *v = malloc(sizeof *v + parts * sizeof *v->parts + numbers * sizeof(uint64_t));
    if (v == NULL)
        return NULL;
    uint64_t *at = (uint64_t *)(v->parts + parts);
    v->count = (uint32_t)parts;
    struct pg_part *part = v->parts;
    for (const struct pg_member_set *s = parts > 0 ? g->sets : NULL; s != NULL; s = s->next, part++) {
        *part = (struct pg_part){s->peer != &pg->self ? s->peer->process : pg_self(pg), at, s->numbers.count,
                                 s->peer->access};
        memcpy(at, s->numbers.numbers, s->numbers.count * sizeof *at);
        at += s->numbers.count;
    }
    return v;
}

uint64_t pg_count_remote_members(const struct pg *pg)
{
    return pg->remote_members;
}
