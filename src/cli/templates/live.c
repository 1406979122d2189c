/* @MODULE@: a counter that browsers watch. Each id has its own. Replace the state and the methods with yours. */
#include <mesh/actor.h>

struct counter {
    int64_t total;
    mesh_bytes last; /* the user who added last */
};

/* Each change to these is saved before its reply and its events are sent. */
MESH_FIELDS(counter, total, last);

/* Each method is (result, name, (parameters)), with const if it only reads. Browsers can invoke only those that take a
 * client or a requester. */
MESH_METHODS(counter, "@MODULE@",
             (struct counter, join, (mesh_client), const),       /* a browser joins, and gets the current state */
             (void, add, (mesh_process *, mesh_requester, int)), /* it sends {"value": 1} */
             (int64_t, read, (void), const));

int counter_join(const struct counter *c, mesh_client who, struct counter *current)
{
    (void)who;
    *current = *c;
    return MESH_OK;
}

int counter_add(struct counter *c, mesh_process *self, mesh_requester who, int amount)
{
    if (amount < 1 || amount > 100)
        return mesh_refusef(422, "\"The amount must be from 1 to 100.\"");
    c->total += amount;
    c->last = who.subject; /* copied when the method returns */
    return mesh_broadcastf(self, "changed", "~m", mesh_struct(counter_fields, c));
}

int counter_read(const struct counter *c, int64_t *total)
{
    *total = c->total;
    return MESH_OK;
}

MESH_ACTOR(counter);
