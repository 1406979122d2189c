/* Billing (docs/outside.md): signed webhooks report usage, and each customer gets a signed bill once a month.
 *
 *     mesh run --module billing.so --capability billing --store billing.db --secret in=in.key --secret out=out.key \
 *         --public 127.0.0.1:4000 --public-hook '/hooks/usage/{id}=billing:Customer:{id}'
 *
 * An event is {"id": "e1", "customer": "ada", "cents": 250, "zone": "Europe/Berlin", "url": "https://…"}, and its
 * header X-Signature has the HMAC-SHA256 of the body. A bill goes to that URL at 9:00 on the first, in that zone. */
#include <stdio.h>
#include <string.h>

#include <mesh.h>

struct event {
    char id[64], customer[64], zone[64], url[512];
    uint32_t cents;
};
static const mesh_field event_fields[] = {MESH_FIELD(struct event, id),    MESH_FIELD(struct event, customer),
                                          MESH_FIELD(struct event, zone),  MESH_FIELD(struct event, url),
                                          MESH_FIELD(struct event, cents), {0}};

struct customer {
    char url[512];
    int64_t cents; /* not billed yet */
    uint32_t bills;
};
static const mesh_field customer_fields[] = {
    MESH_FIELD(struct customer, url), MESH_FIELD(struct customer, cents), MESH_FIELD(struct customer, bills), {0}};

static int check_signature(mesh_process *self, const mesh_hook_request *r)
{
    mesh_buf key;
    mesh_buf_init(&key);
    int rc = mesh_secret(self, "in", &key);
    rc = rc ? rc : mesh_hmac_check(mesh_buf_bytes(&key), mesh_http_header(r->headers, "x-signature"), &r->body, 1);
    mesh_buf_fini(&key);
    return rc;
}

/* Senders repeat webhooks, so a table has the ids of the events that are counted. */
static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct customer *c = state;
    const mesh_bytes id = mesh_id(self);
    struct event e = {0};
    mesh_hook_request r;
    mesh_result seen;
    mesh_reason why;
    if (mesh_hook_read(message, &r) != MESH_OK)
        return mesh_replyf(from, "~m", mesh_struct(customer_fields, c));
    int rc = check_signature(self, &r);
    if (rc != MESH_OK)
        return rc == MESH_EDENIED ? mesh_hook_reply(from, 401, "bad signature") : rc;
    if (mesh_from_json(r.body, mesh_struct(event_fields, &e), &why) != MESH_OK)
        return mesh_hook_reply(from, 400, why.text);
    if (e.id[0] == '\0' || id.len != strlen(e.customer) || memcmp(id.data, e.customer, id.len) != 0)
        return mesh_hook_reply(from, 400, "the event has no id, or is for another customer");
    if (mesh_table_get(self, "events", mesh_str(e.id), &seen) == MESH_OK)
        return mesh_hook_reply(from, 204, NULL);
    if (mesh_remind_cronf(self, "bill", "0 9 1 * *", e.zone, ":bill") != MESH_OK)
        return mesh_hook_reply(from, 400, "unknown zone");
    memcpy(c->url, e.url, sizeof c->url);
    c->cents += e.cents;
    rc = mesh_table_putf(self, "events", mesh_str(e.id), "~u", e.cents);
    return rc ? rc : mesh_hook_reply(from, 204, NULL);
}

/* The request is saved with the new balance, and retried for about a day. Its message is the amount. */
static int send_bill(mesh_process *self, struct customer *c)
{
    char name[32], signature[MESH_HMAC_SIZE];
    mesh_buf body, key, amount;
    mesh_buf_init(&body), mesh_buf_init(&key), mesh_buf_init(&amount);
    snprintf(name, sizeof name, "bill %u", ++c->bills);
    int rc = mesh_jsonf(&body, "%{customer: ~b, number: ~u, cents: ~i}", mesh_id(self), c->bills, c->cents);
    rc = rc ? rc : mesh_build(&amount, "~i", c->cents);
    rc = rc ? rc : mesh_secret(self, "out", &key);
    rc = rc ? rc : mesh_hmac_hex(mesh_buf_bytes(&key), signature, MESH_PIECES(mesh_buf_bytes(&body)));
    const mesh_fetch_request request = {.size = sizeof request,
                                        .url = c->url,
                                        .content_type = "application/json",
                                        .headers = (mesh_fetch_header[]){{"X-Signature", signature}, {0}},
                                        .body = mesh_buf_bytes(&body),
                                        .message = mesh_buf_term(&amount),
                                        .attempts = 40};
    rc = rc ? rc : mesh_fetch(self, name, &request, NULL);
    c->cents = 0;
    mesh_buf_fini(&body), mesh_buf_fini(&key), mesh_buf_fini(&amount);
    return rc;
}

/* The amount of a bill that is refused goes onto the next one. Without a response, it may have arrived. */
static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    struct customer *c = state;
    unsigned status;
    int64_t cents;
    if (mesh_match(message, "{:fetched, _, %{status: ~u}, ~i}", &status, &cents) == MESH_OK && status >= 300)
        c->cents += cents;
    return mesh_match(message, "{:reminder, _, _, _, :bill}") == MESH_OK && c->cents > 0 ? send_bill(self, c) : MESH_OK;
}

const mesh_module customer = {.size = sizeof customer,
                              .name = "Customer",
                              .fields = customer_fields,
                              .handle_call = handle_call,
                              .handle_info = handle_info,
                              .durable = true};
MESH_PLUGIN(&customer);
