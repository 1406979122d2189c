/* A durable module with a fetch and a cron reminder. Each info is a line on standard output. */
#include <mesh.h>
#include <stdio.h>

struct payer {
    int paid, billed;
};

static const mesh_field payer_fields[] = {MESH_FIELD(struct payer, paid), MESH_FIELD(struct payer, billed), {0}};

static void payer_say(mesh_process *self, const char *what)
{
    printf("%s %.*s\n", what, (int)mesh_id(self).len, (const char *)mesh_id(self).data);
    fflush(stdout);
}

/* Starts a fetch whose retry waits for an hour, so that only an operator can trigger it during a test. */
static int payer_pay(mesh_process *self)
{
    char url[64];
    snprintf(url, sizeof url, "/private/%.*s", (int)mesh_id(self).len, (const char *)mesh_id(self).data);
    const mesh_fetch_request request = {.size = sizeof request,
                                        .service = "bank",
                                        .url = url,
                                        .body = mesh_str("900"),
                                        .message = mesh_constant(":paid"),
                                        .retry_ms = 3600000};
    return mesh_fetch(self, "pay", &request, NULL);
}

static int payer_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const struct payer *p = state;
    int rc = MESH_OK;
    if (mesh_match(message, ":pay") == MESH_OK)
        rc = payer_pay(self);
    if (mesh_match(message, ":subscribe") == MESH_OK)
        rc = mesh_remind_cronf(self, "bill", "0 9 29 2 *", "UTC", "nil");
    return rc ? rc : mesh_replyf(from, "[~i, ~i]", p->paid, p->billed);
}

static int payer_info(mesh_process *self, void *state, mesh_term message)
{
    struct payer *p = state;
    const bool is_paid = mesh_match(message, "{:fetched, \"pay\", %{status: 200}, :paid}") == MESH_OK;
    const bool is_billed = mesh_match(message, "{:reminder, \"bill\", _, _, _}") == MESH_OK;
    p->paid += is_paid;
    p->billed += is_billed;
    payer_say(self, is_paid ? "paid" : is_billed ? "billed" : "other");
    return MESH_OK;
}

static const mesh_module payer = {.size = sizeof payer,
                                  .name = "Payer",
                                  .fields = payer_fields,
                                  .handle_call = payer_call,
                                  .handle_info = payer_info,
                                  .durable = true};

MESH_PLUGIN(&payer);
