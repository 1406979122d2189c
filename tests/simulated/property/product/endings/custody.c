/* The whereabouts of each id, and the excuses for its losses: see custody.h. */
#include "simulated/property/product/endings/custody.h"

#include <mesh_test.h>

#include "base/util/minmax.h"
#include "simulated/property/product/endings/discards.h"

enum { IDLE_RESOLUTION_MS = 300 };

static struct custody {
    char name[16];
    struct presence {
        bool is_running;
        int survived_error; /* the error of the last handler, if that error must not crash the process */
        uint64_t used_ms;
    } on[STARTS_MAX];
    /* A node whose stop has run out of time, and on which the process may still run; or NULL. */
    const struct node *abandoned_on;
    /* until when lost changes, and two activations, are tolerated; 0 if never. */
    uint64_t excused_until_ms, split_until_ms;
} ids[IDENTITIES];

void custody_begin(void)
{
    memset(ids, 0, sizeof ids);
}

const char *custody_name(int who)
{
    char *name = ids[who].name;
    if (who < FIRST_COUNTER)
        snprintf(name, sizeof ids->name, "%c", letter_of(who));
    else if (who < FIRST_CART)
        snprintf(name, sizeof ids->name, "#%d", who - FIRST_COUNTER);
    else if (who < FIRST_MEMBER)
        snprintf(name, sizeof ids->name, "cart %d", who - FIRST_CART);
    else
        snprintf(name, sizeof ids->name, "&%d", who - FIRST_MEMBER);
    return name;
}

static struct presence *presence_of(int who, const mesh_process *self)
{
    return &ids[who].on[nodes_find(mesh_process_node(self))->number];
}

/* Returns when the effects of the last partition end, or 0 if there has been none. */
static uint64_t end_of_split_ms(void)
{
    return nodes.is_cut ? UINT64_MAX : nodes.merged_ms;
}

static bool covers(uint64_t until_ms, uint64_t at_ms)
{
    return until_ms != 0 && until_ms >= at_ms;
}

/* ---- Callbacks ---- */

static void check_twin(int who, const struct node *here, struct node *there)
{
    EXPECT(there->life == NODE_STOPPING, "%s starts on n%d, and still runs on n%d", custody_name(who), here->number,
           there->number);
    snprintf(there->owed_report, sizeof there->owed_report, "%s has started on n%d meanwhile", custody_name(who),
             here->number);
    ids[who].abandoned_on = there;
}

void custody_on_start(int who, const mesh_process *self)
{
    struct custody *c = &ids[who];
    const struct node *here = nodes_find(mesh_process_node(self));
    if (here->life == NODE_KILLED || run.phase == PHASE_OVER)
        return;
    if (covers(end_of_split_ms(), mesh_test_now_ms()))
        c->split_until_ms = max_u64(c->split_until_ms, end_of_split_ms());
    FOR_EACH_NODE (NODE_STOPPING)
        if (node != here && c->on[node->number].is_running && !custody_was_split(who, mesh_test_now_ms()))
            check_twin(who, here, node);
    c->on[here->number].is_running = true;
    c->on[here->number].survived_error = MESH_OK;
}

void custody_on_failed_start(int who, const mesh_process *self)
{
    presence_of(who, self)->is_running = false;
}

void custody_on_message(int who, const mesh_process *self)
{
    *presence_of(who, self) = (struct presence){.is_running = true, .used_ms = mesh_test_now_ms()};
}

void custody_on_error(int who, const mesh_process *self, int error, enum verdict verdict)
{
    presence_of(who, self)->survived_error = verdict == VERDICT_SURVIVES ? error : MESH_OK;
}

void custody_on_terminate(int who, const mesh_process *self, mesh_term reason)
{
    struct presence *p = presence_of(who, self);
    mesh_bytes atom;
    p->is_running = false;
    if (mesh_match(reason, "~a", &atom) != MESH_OK || atom.len < 5 || memcmp(atom.data, "MESH_", 5) != 0)
        return;
    EXPECT(p->survived_error == MESH_OK, "%s has crashed with %s, which it must survive", custody_name(who),
           mesh_error_name(p->survived_error));
    custody_excuse(who, mesh_test_now_ms());
}

uint64_t custody_used_ms(int who, const mesh_process *self)
{
    return presence_of(who, self)->used_ms;
}

bool custody_was_idle(int who, const mesh_process *self, uint32_t idle_ms)
{
    return idle_ms != 0 && mesh_test_now_ms() + IDLE_RESOLUTION_MS >= custody_used_ms(who, self) + idle_ms;
}

bool custody_excuses(int who, uint64_t changed_ms)
{
    const struct node *twin = ids[who].abandoned_on;
    /* That node's stop must report the loss instead. */
    if (twin != NULL && (twin->life == NODE_STOPPING || changed_ms <= twin->stopped_ms))
        return true;
    return covers(ids[who].excused_until_ms, changed_ms) || custody_was_split(who, changed_ms);
}

void custody_on_loss(int who, uint64_t changed_ms)
{
    if (custody_excuses(who, changed_ms))
        return;
    discards_on_lost_state(custody_name(who), changed_ms);
    custody_excuse(who, mesh_test_now_ms());
}

/* ---- Faults ---- */

void custody_excuse(int who, uint64_t until_ms)
{
    ids[who].excused_until_ms = max_u64(ids[who].excused_until_ms, max_u64(until_ms, 1));
}

void custody_on_death(const struct node *dead)
{
    for (int who = 0; who < IDENTITIES; who++) {
        bool runs_elsewhere = false;
        ids[who].on[dead->number].is_running = false;
        FOR_EACH_NODE (NODE_STOPPING)
            runs_elsewhere |= ids[who].on[node->number].is_running;
        if (!runs_elsewhere)
            custody_excuse(who, mesh_test_now_ms());
    }
}

/* Returns how much a merge of two activations may be delayed. Like any move, it waits up to twice drain_ms for deferred
 * replies. */
static uint64_t delay_of_merge_ms(int who)
{
    int copies = 0;
    FOR_EACH_NODE (NODE_STOPPING)
        copies += custody_runs_on(who, node);
    return copies > 1 && !nodes.is_cut && who < FIRST_COUNTER && run.has[USES_DEFERRED] ? 2 * nodes.drain_ms : 0;
}

void custody_on_split(void)
{
    for (int who = 0; who < IDENTITIES; who++)
        if (custody_was_split(who, mesh_test_now_ms()))
            ids[who].split_until_ms = end_of_split_ms() + delay_of_merge_ms(who);
}

bool custody_was_split(int who, uint64_t since_ms)
{
    return covers(ids[who].split_until_ms, since_ms);
}

bool custody_was_disturbed(int who, uint64_t since_ms)
{
    return covers(ids[who].excused_until_ms, since_ms) || covers(end_of_split_ms(), since_ms) ||
           covers(nodes.failed_stop_ms, since_ms) || discards_have_lost_states(since_ms) ||
           run_store_was_down(since_ms) || run_was_active(FAULT_SHORTAGE, since_ms) ||
           run_was_active(FAULT_PAUSE, since_ms);
}

bool custody_runs_on(int who, const struct node *node)
{
    return ids[who].on[node->number].is_running;
}

int custody_find_running(const struct node *node)
{
    for (int who = 0; who < IDENTITIES; who++)
        if (custody_runs_on(who, node))
            return who;
    return -1;
}
