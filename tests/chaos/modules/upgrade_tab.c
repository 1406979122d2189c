/* Typed actors that cast, for upgrade/casts.sh. A Tab numbers its casts to a Till, which counts those that are out of
 * order. A Tab also counts its infos, which is how 0.6 would return a post. */
#include <mesh/actor.h>

struct till {
    int64_t count, misordered;
};
MESH_FIELDS(till, count, misordered);
MESH_METHODS(till, "Till", (void, add, (int64_t)), (int64_t, count, (void), const));

struct tab {
    int64_t sent, infos;
};
MESH_FIELDS(tab, sent, infos);
MESH_METHODS(tab, "Tab", (void, burst, (mesh_process *, const char *, int)), (int64_t, sent, (void), const));

int till_add(struct till *t, int64_t number)
{
    t->misordered += number != ++t->count;
    return MESH_OK;
}

int till_count(const struct till *t, int64_t *count)
{
    *count = t->misordered == 0 ? t->count : -1;
    return MESH_OK;
}

int tab_burst(struct tab *t, mesh_process *self, const char *till, int count)
{
    const mesh_request to = {.capability = "tills", .id = mesh_str(till)};
    int error = MESH_OK;
    for (int i = 0; i < count && error == MESH_OK; i++)
        error = mesh_castf(mesh_process_node(self), &to, mesh_message(till_add, ++t->sent));
    return error;
}

int tab_sent(const struct tab *t, int64_t *sent)
{
    *sent = t->infos == 0 ? t->sent : -1;
    return MESH_OK;
}

static int count_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    ((struct tab *)state)->infos++;
    return MESH_OK;
}

MESH_ACTOR(till, .durable = true);
MESH_ACTOR(tab, .durable = true, .handle_info = count_info);
