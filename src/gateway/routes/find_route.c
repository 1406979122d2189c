/* The route GET /find/CAPABILITY/MODULE/TAG?equal=VALUE, which finds processes by a tag. The loop thread reads the
 * parameters and writes the response. The query runs in a task of the node, while the connection is suspended. */
#include <stdlib.h>
#include <string.h>

#include <mesh/table.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/key_order.h"
#include "base/term/local_buf.h"
#include "gateway/routes/exchange.h"
#include "gateway/routes/find_text.h"

struct find_route {
    struct find_text text;
    char tag[MESH_NAME_SIZE];
    mesh_buf cursor;
    uint32_t seen;    /* a bit for each parameter that has occurred */
    mesh_found found; /* written by the task, like the exchange's error */
};

/* ---- Parameters ---- */

enum { FIND_ROUTE_LIMIT = FIND_TEXT_CONDITIONS, FIND_ROUTE_REVERSE, FIND_ROUTE_CURSOR, FIND_ROUTE_PARAMETERS };

/* Returns FIND_ROUTE_PARAMETERS for an unknown name. */
static size_t find_route_index_of(const char *name)
{
    static const char *const others[] = {"limit", "reverse", "cursor"};
    size_t i = 0;
    while (i < FIND_ROUTE_PARAMETERS &&
           strcmp(name, i < FIND_TEXT_CONDITIONS ? find_text_names[i] : others[i - FIND_TEXT_CONDITIONS]) != 0)
        i++;
    return i;
}

/* Sets a parameter from its decoded value, which a NUL follows. After an error, *expected describes a valid one. */
static int find_route_set(struct find_route *f, size_t index, mesh_bytes value, const char **expected)
{
    mesh_query *query = &f->text.query;
    const bool is_text = strlen(value.data) == value.len;
    switch (index) {
    case FIND_ROUTE_LIMIT:
        *expected = "expected a number from 1 to 1000";
        return is_text && head_number(value.data, MESH_FIND_LIMIT_MAX, &query->limit) ? MESH_OK : MESH_EINVAL;
    case FIND_ROUTE_REVERSE:
        *expected = "expected true or false";
        query->reverse = strcmp(value.data, "true") == 0;
        return is_text && (query->reverse || strcmp(value.data, "false") == 0) ? MESH_OK : MESH_EINVAL;
    case FIND_ROUTE_CURSOR:
        return mesh_buf_append(&f->cursor, value.data, value.len);
    default:
        *expected = FIND_TEXT_EXPECTED;
        return find_text_set(&f->text, index, value);
    }
}

static int find_route_decode(struct find_route *f, size_t index, const char *encoded, const char **expected)
{
    const size_t len = strlen(encoded);
    uint8_t *bytes = calloc(1, len + 1);
    size_t decoded = 0;
    *expected = "expected two hexadecimal digits after %";
    int rc = bytes != NULL ? head_decode(encoded, len, bytes, len, &decoded) : MESH_ENOMEM;
    rc = rc ? rc : find_route_set(f, index, (mesh_bytes){bytes, decoded}, expected);
    free(bytes);
    return rc;
}

/* An unknown parameter is an error, since ignoring a misspelt condition would give wrong matches. value may be NULL. */
static void find_route_read_parameter(struct exchange *x, const char *name, const char *value)
{
    const size_t index = find_route_index_of(name);
    const char *expected = "expected one value";
    char text[sizeof(mesh_reason)];
    if (name[0] == '\0' && value == NULL) /* an empty parameter, as after a final & */
        return;
    if (index == FIND_ROUTE_PARAMETERS) {
        refusal_set(&x->refusal, MESH_EINVAL, "the parameters are equal, from, to, prefix, reverse, limit and cursor");
        return;
    }
    const bool is_first = (x->find->seen & 1U << index) == 0;
    const int rc = is_first && value != NULL ? find_route_decode(x->find, index, value, &expected) : MESH_EINVAL;
    x->find->seen |= 1U << index;
    if (rc == MESH_OK)
        return;
    snprintf(text, sizeof text, "%s: %s", name, expected);
    refusal_set(&x->refusal, rc, rc != MESH_ENOMEM ? text : NULL);
}

/* Reads the parameters of the query string. As in an HTML form, + stands for a space. */
static void find_route_read_parameters(struct exchange *x)
{
    char *query = strdup(x->request->query), *rest = query;
    if (query == NULL)
        refusal_set(&x->refusal, MESH_ENOMEM, NULL);
    for (char *plus = query; plus != NULL && (plus = strchr(plus, '+')) != NULL;)
        *plus = ' ';
    while (rest != NULL && x->refusal.status == 0) {
        char *value = strsep(&rest, "&");
        const char *name = strsep(&value, "=");
        find_route_read_parameter(x, name, value);
    }
    free(query);
}

/* Creates x->find, or sets x->refusal. */
static void find_route_read(struct exchange *x)
{
    const struct target *target = &x->target;
    struct find_route *f = x->find = calloc(1, sizeof *f);
    if (f == NULL) {
        refusal_set(&x->refusal, MESH_ENOMEM, NULL);
        return;
    }
    mesh_query *query = &f->text.query;
    find_text_init(&f->text);
    mesh_buf_init(&f->cursor);
    memcpy(f->tag, target->id, target->id_len);
    find_route_read_parameters(x);
    if (x->refusal.status == 0 && find_text_is_backward(&f->text))
        refusal_set(&x->refusal, MESH_EINVAL, FIND_TEXT_BACKWARD);
    query->capability = target->capability;
    query->module = target->module;
    query->tag = f->tag;
    query->cursor = mesh_buf_bytes(&f->cursor);
    query->timeout_ms = x->timeout_ms;
}

/* ---- The query and its response ---- */

static int find_route_query(mesh_node *node, void *arg)
{
    struct exchange *x = arg;
    exchange_resume_with(x, mesh_find(node, &x->find->text.query, &x->find->found));
    return MESH_OK;
}

/* Writes a page of matches as JSON. An id is a string as in a path, but a leading colon is not escaped. A tag may mix
 * kinds of values on purpose, so a page with a match of the query's kind gets no warning. */
static int find_route_put_page(const mesh_query *q, const mesh_found *found, mesh_buf *json)
{
    const char *warning = mesh_found_warning(found);
    mesh_term matches;
    LOCAL_BUF(value);
    LOCAL_BUF(next);
    LOCAL_ITEMS(items);
    int rc = found->next.len > 0 ? mesh_put_binary(&next, found->next) : mesh_put_nil(&next);
    for (size_t i = 0; i < found->count && rc == MESH_OK; i++) {
        const mesh_bytes key = found->match[i].value;
        if (warning != NULL && key_same_kinds(key, q->equal) && key_same_kinds(key, q->from) &&
            key_same_kinds(key, q->to))
            warning = NULL;
        rc = mesh_key_to_term(key, &value);
        if (rc == MESH_OK)
            ITEMS_ADD(&items, "%{id: {:plain, ~b}, value: {:term, ~t}}", found->match[i].id, mesh_buf_term(&value));
    }
    rc = rc ? rc : items_list(&items, &matches);
    if (rc == MESH_OK && warning != NULL)
        return JSON_PUT_LINE(json, "%{matches: ~t, next: ~t, warning: ~s}", matches, mesh_buf_term(&next), warning);
    return rc ? rc : JSON_PUT_LINE(json, "%{matches: ~t, next: ~t}", matches, mesh_buf_term(&next));
}

static const char *find_route_explain(int error)
{
    return error == MESH_EINVAL    ? "cursor: expected the `next` of a page of the same query"
           : error == MESH_ELIMIT  ? KEY_TOO_MANY_FORMS
           : error == MESH_ESYSTEM ? "the store cannot be read"
           : error == MESH_ENOSTORE
               ? "the nodes of this capability are of a release without tags, or their store has none"
               : NULL;
}

void find_route_run(struct exchange *x)
{
    if (x->find == NULL) {
        find_route_read(x);
        if (x->refusal.status != 0)
            exchange_respond_refusal(x);
        else
            exchange_spawn(x, find_route_query);
        return;
    }
    const int rc =
        x->error != MESH_OK ? x->error : find_route_put_page(&x->find->text.query, &x->find->found, &x->json);
    if (rc == MESH_OK)
        exchange_respond_json(x, 200);
    else
        exchange_respond_error(x, rc, find_route_explain(rc));
}

void find_route_free(struct find_route *f)
{
    if (f == NULL)
        return;
    mesh_found_release(&f->found);
    mesh_buf_fini(&f->cursor);
    find_text_fini(&f->text);
    free(f);
}
