/* The C actors of the frozen stores whose states are fields: `fill` saves a member of each kind. Device has a field
 * table, and Ledger is a typed actor, for the releases that have those. */
#include <string.h>

#include <mesh.h>

enum power { POWER_OFF, POWER_ON };
static const char *const power_names[] = {"off", "on"};

struct device {
    char model[8];
    char *owner;
    enum power power;
    float level;
    int ports[4], port_count;
};

static const mesh_field device_fields[] = {MESH_FIELD(struct device, model),
                                           MESH_FIELD(struct device, owner),
                                           MESH_ENUM(struct device, power, power_names),
                                           MESH_FIELD(struct device, level),
                                           MESH_ARRAY(struct device, ports, port_count),
                                           {0}};

static int device_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct device *d = state;
    (void)self;
    if (mesh_match(message, ":fill") == MESH_OK)
        *d = (struct device){"t-1000", strdup("ada"), POWER_ON, 0.75F, {80, 443}, 2};
    return mesh_replyf(from, "~m", mesh_struct(device_fields, d));
}

static const mesh_module device = {
    .size = sizeof device, .name = "Device", .fields = device_fields, .handle_call = device_call, .durable = true};

MESH_PLUGIN(&device);

#if __has_include(<mesh/actor.h>)
#include <mesh/actor.h>

struct entry {
    const char *note;
    int64_t cents;
};
MESH_FIELDS(entry, note, cents);
MESH_LIST(entries, struct entry);

struct ledger {
    mesh_bytes seal;
    struct entries entries;
};
MESH_FIELDS(ledger, seal, (struct entries, entries));
MESH_METHODS(ledger, "Ledger", (void, fill, (mesh_process *)), (void, add, (struct entry)),
             (struct ledger, get, (void), const));

int ledger_fill(struct ledger *l, mesh_process *self)
{
    l->seal = (mesh_bytes){"\0\xff", 2};
    mesh_push(&l->entries, (struct entry){"rent", -500});
    const struct entry interest = {"interest", 3};
    return mesh_remindf(self, "interest", mesh_now_ms() + 86400000, 0, mesh_message(ledger_add, interest));
}

int ledger_add(struct ledger *l, struct entry entry)
{
    mesh_push(&l->entries, entry);
    return MESH_OK;
}

int ledger_get(const struct ledger *l, struct ledger *out)
{
    *out = *l;
    return MESH_OK;
}

MESH_ACTOR(ledger, .durable = true);
#endif
