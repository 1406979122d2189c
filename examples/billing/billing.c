/* Billing (docs/outside.md): signed webhooks report usage, and each customer gets a signed bill once a month, at 9:00
 * on the first in the customer's zone. Both follow Standard Webhooks. examples/README.md has the commands. */
#include <stdlib.h>
#include <string.h>

#include <mesh/actor.h>

struct event {
    char id[64], customer[64], zone[64], url[512];
    uint32_t cents;
};
MESH_FIELDS(event, id, customer, zone, url, cents);

struct customer {
    char url[512];
    int64_t cents;   /* not billed yet */
    int64_t pending; /* the amount of the last bill, until the customer's server confirms it */
    uint32_t bills;
};
MESH_FIELDS(customer, url, cents, pending, bills);

/* Both return the state. Hooks and the messages of fetches name no method, and go to the handlers at the end. */
MESH_METHODS(customer, "Customer", (struct customer, bill, (mesh_process *)), (struct customer, state, (void), const));

static const char *text_of(mesh_bytes bytes)
{
    return bytes.len > 0 ? mesh_textf("%.*s", (int)bytes.len, (const char *)bytes.data) : "";
}

/* Writes the signature of ID.TIME.BODY to `out`, or if that is NULL, looks for it among the `given` ones. */
static int hmac(mesh_process *self, const char *name, const mesh_bytes parts[3], mesh_bytes given, char *out)
{
    const mesh_bytes pieces[] = {parts[0], mesh_str("."), parts[1], mesh_str("."), parts[2]};
    mesh_buf secret, key;
    mesh_buf_init(&secret), mesh_buf_init(&key);
    int rc = mesh_secret(self, name, &secret); /* as it is issued: "whsec_", and the key in base64 */
    rc = rc ? rc : secret.len <= 6 ? MESH_ENOSECRET : mesh_base64_decode(mesh_str((char *)secret.data + 6), &key);
    const mesh_bytes k = mesh_buf_bytes(&key);
    rc = rc ? rc : out != NULL ? mesh_hmac_base64(k, out, pieces, 5) : mesh_hmac_check(k, given, pieces, 5);
    mesh_buf_fini(&secret), mesh_buf_fini(&key);
    return rc;
}

static int sign_bill(mesh_process *self, mesh_bytes key, mesh_bytes body)
{
    const char *now = mesh_textf("%lld", (long long)(mesh_now_ms() / 1000));
    char signature[3 + MESH_HMAC_SIZE] = "v1,";
    int rc = hmac(self, "out", (mesh_bytes[]){key, mesh_str(now), body}, mesh_str(NULL), signature + 3);
    rc = rc ? rc : mesh_attempt_header(self, "webhook-id", text_of(key));
    rc = rc ? rc : mesh_attempt_header(self, "webhook-timestamp", now);
    return rc ? rc : mesh_attempt_header(self, "webhook-signature", signature);
}

/* The request is saved with the new balance, and retried for about a day. A bill that is still unconfirmed after a
 * month may have arrived, so it is sent again with the same number and amount, in place of a new one. */
static int send_bill(mesh_process *self, struct customer *c)
{
    if (c->pending == 0 && c->cents == 0)
        return MESH_OK;
    if (c->pending == 0)
        c->pending = c->cents, c->cents = 0, c->bills++;
    mesh_buf body;
    mesh_buf_init(&body);
    int rc = mesh_jsonf(&body, "%{customer: ~b, number: ~u, cents: ~i}", mesh_id(self), c->bills, c->pending);
    const mesh_fetch_request request = {.size = sizeof request,
                                        .url = c->url,
                                        .content_type = "application/json",
                                        .body = mesh_buf_bytes(&body),
                                        .attempt_message = mesh_constant(":sign"), /* since a signature expires */
                                        .attempts = 40,
                                        .replace = true};
    rc = rc ? rc : mesh_fetch(self, "bill", &request, NULL);
    mesh_buf_fini(&body);
    return rc;
}

/* The monthly reminder invokes this, and a caller may invoke it to get the bill at once. */
int customer_bill(struct customer *c, mesh_process *self, struct customer *state)
{
    const int rc = send_bill(self, c);
    *state = *c;
    return rc;
}

int customer_state(const struct customer *c, struct customer *state)
{
    *state = *c;
    return MESH_OK;
}

/* Senders repeat webhooks, so a table has the ids of the events that are counted. */
static int count_event(mesh_process *self, struct customer *c, mesh_from from, mesh_bytes body)
{
    struct event e = {0};
    mesh_result seen;
    mesh_reason why;
    if (mesh_from_json(body, mesh_struct(event_fields, &e), &why) != MESH_OK)
        return mesh_hook_reply(from, 400, why.text);
    if (e.id[0] == '\0' || strcmp(e.customer, mesh_id_text(self)) != 0)
        return mesh_hook_reply(from, 400, "the event has no id, or is for another customer");
    if (mesh_table_get(self, "events", mesh_str(e.id), &seen) == MESH_OK)
        return mesh_hook_reply(from, 204, NULL);
    int rc = mesh_url_check(e.url, &why);
    rc = rc ? rc : mesh_remind_cronf(self, "bill", "0 9 1 * *", e.zone, mesh_message(customer_bill));
    if (rc == MESH_EBADURL || rc == MESH_ENOZONE)
        return mesh_hook_reply(from, 400, rc == MESH_EBADURL ? why.text : "unknown zone");
    memcpy(c->url, e.url, sizeof c->url);
    c->cents += e.cents;
    rc = rc ? rc : mesh_table_putf(self, "events", mesh_str(e.id), "~u", e.cents);
    return rc ? rc : mesh_hook_reply(from, 204, NULL);
}

static int receive_hook(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_hook_request r;
    if (mesh_hook_read(message, &r) != MESH_OK)
        return mesh_replyf(from, "{:error, :unknown_method}");
    mesh_bytes id = mesh_http_header(r.headers, "webhook-id"), time = mesh_http_header(r.headers, "webhook-timestamp");
    const mesh_bytes signatures = mesh_http_header(r.headers, "webhook-signature");
    const int rc = hmac(self, "in", (mesh_bytes[]){id, time, r.body}, signatures, NULL);
    if (rc == MESH_EDENIED || llabs(strtoll(text_of(time), NULL, 10) - (long long)(mesh_now_ms() / 1000)) > 300)
        return mesh_hook_reply(from, 401, "bad signature, or a timestamp that is more than five minutes off");
    return rc ? rc : count_event(self, state, from, r.body);
}

/* Signs each attempt to send a bill, and notes when the customer's server has confirmed it. */
static int follow_bill(mesh_process *self, void *state, mesh_term message)
{
    struct customer *c = state;
    unsigned status;
    mesh_bytes key, body;
    if (mesh_match(message, "{:fetch_attempt, _, %{key: ~b, body: ~b}, :sign}", &key, &body) == MESH_OK)
        return sign_bill(self, key, body);
    if (mesh_match(message, "{:fetched, _, %{status: ~u}, _}", &status) == MESH_OK && status / 100 == 2)
        c->pending = 0;
    return MESH_OK;
}

MESH_ACTOR(customer, .handle_call = receive_hook, .handle_info = follow_bill);
