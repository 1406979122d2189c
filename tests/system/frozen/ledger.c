/* The C actors of the frozen stores whose states are fields: `fill` saves a member of each kind. Device has a field
 * table, and Ledger is a typed actor, for the releases that have those. Lamp and Candle have ties. */
#include <math.h>
#include <stdio.h>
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

#if defined(MESH_VERSION_NUMBER) && MESH_VERSION_NUMBER >= 7000
enum { DAY_MS = 86400000 };
enum { BY_TIMER = 1, BY_INTERVAL = 2, BY_TOPIC = 4, BY_GROUP = 8, BY_NAME = 16 };

struct lamp {
    int heard; /* a BY_ bit for each way in which a message has arrived */
    double limits[3];
};
MESH_FIELDS(lamp, heard, limits);
MESH_METHODS(lamp, "Lamp", (void, fill, (mesh_process *)), (void, hear, (int)), (void, probe, (mesh_process *)),
             (struct lamp, get, (void), const));

int lamp_fill(struct lamp *l, mesh_process *self)
{
    mesh_node *node = mesh_process_node(self);
    mesh_pid own;
    *l = (struct lamp){.limits = {INFINITY, -INFINITY, NAN}};
    mesh_self(self, &own);
    int rc = mesh_send_afterf(node, DAY_MS, &own, NULL, mesh_message(lamp_hear, BY_TIMER));
    rc = rc ? rc : mesh_send_everyf(node, DAY_MS, &own, NULL, mesh_message(lamp_hear, BY_INTERVAL));
    rc = rc ? rc : mesh_subscribe(self, mesh_str("news"));
    rc = rc ? rc : mesh_group_join(self, "lamps", mesh_constant("{:hall, 1}"));
    return rc ? rc : mesh_register_name(node, "lamp", &own);
}

/* The test waits for the printed line instead of calling, since a call would itself start the process. */
int lamp_hear(struct lamp *l, int way)
{
    l->heard |= way;
    puts("heard lamp");
    return fflush(stdout) == 0 ? MESH_OK : MESH_ESYSTEM;
}

int lamp_probe(struct lamp *l, mesh_process *self)
{
    mesh_node *node = mesh_process_node(self);
    mesh_pid named;
    (void)l;
    int rc = mesh_publishf(node, mesh_str("news"), mesh_message(lamp_hear, BY_TOPIC));
    rc = rc ? rc : mesh_group_sendf(node, "lamps", mesh_constant("{:hall, 1}"), mesh_message(lamp_hear, BY_GROUP));
    rc = rc ? rc : mesh_whereis(node, "lamp", &named);
    return rc ? rc : mesh_sendf(node, &named, mesh_message(lamp_hear, BY_NAME));
}

int lamp_get(const struct lamp *l, struct lamp *out)
{
    *out = *l;
    return MESH_OK;
}

MESH_ACTOR(lamp);

struct candle {
    int lights;
};
MESH_FIELDS(candle, lights);
MESH_METHODS(candle, "Candle", (void, fill, (mesh_process *)), (void, go_out, (mesh_process *)),
             (int, get, (void), const));

int candle_fill(struct candle *c, mesh_process *self)
{
    mesh_pid own;
    c->lights++;
    mesh_self(self, &own);
    const int rc = mesh_send_afterf(mesh_process_node(self), DAY_MS, &own, NULL, mesh_message(candle_go_out));
    return rc ? rc : mesh_checkpoint(self);
}

/* The stop does not delete the saved state, because that state is marked as a checkpoint. */
int candle_go_out(struct candle *c, mesh_process *self)
{
    (void)c;
    puts("heard candle");
    return fflush(stdout) == 0 ? mesh_stopf(self, ":normal") : MESH_ESYSTEM;
}

int candle_get(const struct candle *c, int *lights)
{
    *lights = c->lights;
    return MESH_OK;
}

MESH_ACTOR(candle, .durable = false);
#endif
