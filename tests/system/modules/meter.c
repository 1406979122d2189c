/* Two versions of a C module, for cli_check_test.sh. A call sets the reading, which decides how its conversion ends.
 * The call :plan saves two reminders, of which one becomes a dead letter. */
#include <mesh.h>
#include <signal.h>

struct meter {
    int64_t kwh, wh, tariff;
};

#if VERSION == 1
struct bill {
    int64_t cents;
};

static const mesh_field meter_fields[] = {MESH_FIELD(struct meter, kwh), MESH_FIELD(struct meter, tariff), {0}};
#else
struct bill {
    int8_t cents;
};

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

static const mesh_field bill_fields[] = {MESH_FIELD(struct bill, cents), {0}};
static const mesh_method meter_methods[] = {
    MESH_METHOD("bill", bill_fields, NULL), MESH_METHOD("inspect", NULL, NULL), {0}};

static int meter_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return MESH_EINVAL;
}

static int meter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    if (mesh_match(message, ":plan") == MESH_OK) {
        mesh_remindf(self, "bill", mesh_now_ms(), 0, "{:bill, %{cents: 300}}");
        mesh_remindf(self, "inspect", mesh_now_ms() + 86400000, 0, ":inspect");
        return mesh_reply(from, message);
    }
    const int rc = mesh_match(message, "~i", &((struct meter *)state)->kwh);
    return rc ? rc : mesh_reply(from, message);
}

static const mesh_module meter = {.size = sizeof meter,
                                  .name = "Meter",
                                  .fields = meter_fields,
                                  .handle_call = meter_call,
                                  .handle_info = meter_info,
                                  .methods = meter_methods,
                                  .reminder_attempts = 1,
                                  .durable = true,
                                  .on_purpose = "unlisted_member"}; /* the versions share one struct */

MESH_PLUGIN(&meter);
