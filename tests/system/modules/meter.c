/* Two versions of a C module, for cli_check_test.sh. A call sets the reading, which decides how its conversion ends. */
#include <mesh.h>
#include <signal.h>

struct meter {
    int64_t kwh, wh, tariff;
};

#if VERSION == 1
static const mesh_field meter_fields[] = {MESH_FIELD(struct meter, kwh), MESH_FIELD(struct meter, tariff), {0}};
#else
static int meter_convert(void *object, mesh_term value)
{
    struct meter *m = object;
    const int rc = mesh_match(value, "~i", &m->wh);
    if (m->wh == 13)
        raise(SIGSEGV);
    m->wh *= 1000;
    return m->wh < 0 ? MESH_ENOMATCH : rc;
}

static const mesh_field meter_fields[] = {MESH_FIELD(struct meter, wh), MESH_CONVERT("kwh", meter_convert), {0}};
#endif

static int meter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    const int rc = mesh_match(message, "~i", &((struct meter *)state)->kwh);
    return rc ? rc : mesh_reply(from, message);
}

static const mesh_module meter = {
    .size = sizeof meter, .name = "Meter", .fields = meter_fields, .handle_call = meter_call, .durable = true};

MESH_PLUGIN(&meter);
