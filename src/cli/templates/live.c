/* @MODULE@: a durable counter that browsers watch. Each id has its own. Replace the state and the handler with yours.
 *
 * Calls, in Elixir syntax:
 *     {:join, client, params}              a browser joins, and gets the current state
 *     {:event, client, "add", payload}     it adds {"value": 1} to the total, and all browsers hear "changed"
 *     {:request, client, "add", payload}   the same without a join, from HTTP or `mesh call --as`
 *     :read                                returns the total; browsers cannot send this */
#include <stdio.h>

#include <mesh.h>

struct counter {
    int64_t total;
    char last[256]; /* the user who added last */
};

/* The members that are saved. List any other one, such as a cache, with MESH_UNSAVED. */
static const mesh_field counter_fields[] = {MESH_FIELD(struct counter, total), MESH_FIELD(struct counter, last), {0}};

/* The payload of "add". */
struct amount {
    int value;
};

static const mesh_field amount_fields[] = {MESH_FIELD(struct amount, value), {0}};

static int add(mesh_process *self, struct counter *c, mesh_from from, const mesh_client *who, mesh_term payload)
{
    struct amount amount = {0};
    mesh_reason why;
    /* Refuse invalid input, because returning an error would crash the process. A refusal keeps the changes
     * made so far: after a change, return mesh_roll_backf(self, 409, ":reason") instead, which undoes them. */
    if (mesh_payload_read(payload, mesh_struct(amount_fields, &amount), &why) != MESH_OK)
        return mesh_replyf(from, "{:error, 400, ~s}", why.text);
    if (amount.value < 1 || amount.value > 100)
        return mesh_replyf(from, "{:error, 422, \"The amount must be from 1 to 100.\"}");
    c->total += amount.value;
    snprintf(c->last, sizeof c->last, "%.*s", (int)who->subject.len, (const char *)who->subject.data);
    mesh_replyf(from, "{:ok, nil}");
    /* The reply and the event are sent after the change is saved. */
    return mesh_broadcastf(self, "changed", "%{total: ~i, last: ~b}", c->total, mesh_str(c->last));
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct counter *c = state;
    mesh_term client, payload;
    mesh_client who;
    if (mesh_match(message, "{:join, _, _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, %{total: ~i, last: ~b}}", c->total, mesh_str(c->last));
    if ((mesh_match(message, "{:event, ~t, \"add\", ~t}", &client, &payload) == MESH_OK ||
         mesh_match(message, "{:request, ~t, \"add\", ~t}", &client, &payload) == MESH_OK) &&
        mesh_client_read(client, &who) == MESH_OK)
        return add(self, c, from, &who, payload);
    if (mesh_match(message, ":read") == MESH_OK)
        return mesh_replyf(from, "~i", c->total);
    return mesh_replyf(from, "{:error, 404, \"unknown message\"}");
}

static const mesh_module module = {
    .size = sizeof module, .name = "@MODULE@", .fields = counter_fields, .durable = true, .handle_call = handle_call};

MESH_PLUGIN(&module);
