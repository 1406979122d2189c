/* The counted workloads in typed C. Every result is checked, and the checks are a part of the count. */
#include <string.h>

#include <mesh/actor.h>

#include "counts.h"
#include "support/item.h"

enum { CALLS_EACH = 20, MAX_BYTES = 1000000 };

#define REQUEST(number)                                                                                                \
    {                                                                                                                  \
        .capability = "bench", .id = counts_ids[number], .timeout_ms = COUNTS_TIMEOUT_MS                               \
    }
#define INVOKE(to, ...) COUNTS_NEED(mesh_invoke(counts_node, to, NULL, __VA_ARGS__) == MESH_OK)

MESH_LIST(items, struct item);

struct total {
    int lines;
    int64_t cents;
};
MESH_FIELDS(total, lines, cents);

struct block {
    double samples[COUNTS_BLOCK];
};
MESH_FIELDS(block, samples);

static const struct item tea = {ITEM_SKU, ITEM_QTY, ITEM_CENTS};
static char filler[MAX_BYTES];

/* ---- A process with 16 bytes of state ---- */

struct till {
    int64_t lines, cents;
};
MESH_FIELDS(till, lines, cents);
MESH_METHODS(till, "Till", (int64_t, set, (int64_t)), (double, halve, (double)), (struct total, add, (struct item)),
             (double, last, (struct block)), (mesh_bytes, echo, (mesh_bytes)), (int64_t, count, (int64_t)),
             (void, pass, (int64_t)));

int till_set(struct till *t, int64_t cents, int64_t *now)
{
    *now = t->cents = cents;
    return MESH_OK;
}

int till_halve(struct till *t, double value, double *half)
{
    t->lines++;
    *half = value / 2;
    return MESH_OK;
}

int till_add(struct till *t, struct item item, struct total *total)
{
    *total = (struct total){(int)++t->lines, t->cents += item.qty * item.cents};
    return MESH_OK;
}

int till_last(struct till *t, struct block block, double *last)
{
    t->lines++;
    *last = block.samples[COUNTS_BLOCK - 1];
    return MESH_OK;
}

int till_echo(struct till *t, mesh_bytes in, mesh_bytes *out)
{
    t->lines++;
    *out = in;
    return MESH_OK;
}

int till_count(struct till *t, int64_t more, int64_t *lines)
{
    *lines = t->lines += more;
    return MESH_OK;
}

int till_pass(struct till *t, int64_t left)
{
    const mesh_request next = REQUEST((uint64_t)left % COUNTS_RING);
    t->lines++;
    return left == 0 ? counts_wake() : mesh_castf(counts_node, &next, mesh_message(till_pass, left - 1));
}

MESH_ACTOR(till);

static int64_t cast(void)
{
    const mesh_request first = REQUEST(0);
    COUNTS_NEED(mesh_castf(counts_node, &first, mesh_message(till_pass, COUNTS_HOPS - 1)) == MESH_OK);
    counts_wait();
    return COUNTS_HOPS;
}

static int64_t call_integer(void)
{
    const mesh_request to = REQUEST(0);
    for (int64_t i = 0, now; i < COUNTS_REPEATS; i++) {
        INVOKE(&to, till_set, counts_size + i, &now);
        COUNTS_NEED(now == counts_size + i);
    }
    return COUNTS_REPEATS;
}

static int64_t call_double(void)
{
    const mesh_request to = REQUEST(0);
    for (int i = 0; i < COUNTS_REPEATS; i++) {
        double half;
        INVOKE(&to, till_halve, i + 0.1, &half);
        COUNTS_NEED(half == (i + 0.1) / 2);
    }
    return COUNTS_REPEATS;
}

static int64_t call_structs(void)
{
    static int lines;
    const mesh_request to = REQUEST(0);
    for (int i = 0; i < COUNTS_REPEATS; i++) {
        struct total total;
        INVOKE(&to, till_add, tea, &total);
        COUNTS_NEED(total.lines == ++lines && total.cents == lines * tea.cents * tea.qty);
    }
    return COUNTS_REPEATS;
}

static int64_t call_block(void)
{
    const mesh_request to = REQUEST(0);
    struct block block;
    for (int i = 0; i < COUNTS_BLOCK; i++)
        block.samples[i] = i + 0.1;
    for (int i = 0; i < COUNTS_REPEATS; i++) {
        double last;
        INVOKE(&to, till_last, block, &last);
        COUNTS_NEED(last == block.samples[COUNTS_BLOCK - 1]++);
    }
    return COUNTS_REPEATS;
}

static void echo_on_thread(void *unused)
{
    (void)unused;
    const mesh_request to = REQUEST(0);
    const mesh_bytes in = {filler, (size_t)counts_size};
    COUNTS_NEED(in.len > 0 && in.len <= sizeof filler);
    for (int i = 0; i < COUNTS_REPEATS; i++) {
        mesh_result reply;
        mesh_bytes out;
        filler[in.len - 1]++;
        COUNTS_NEED(mesh_invoke(counts_node, &to, &reply, till_echo, in, &out) == MESH_OK);
        COUNTS_NEED(out.len == in.len && memcmp(out.data, filler, in.len) == 0);
        mesh_result_release(&reply);
    }
}

/* The caller is a thread. A task that the system preempts loses its worker, and its released results then wait for that
 * worker. The pages of those further buffers would measure the machine's load. */
static int64_t echo(void)
{
    COUNTS_NEED(mesh_blocking(counts_node, echo_on_thread, NULL) == MESH_OK);
    return COUNTS_REPEATS;
}

/* ---- Many callers, whose calls share the writes to a link or a store ---- */

struct caller {
    mesh_task *task;
    size_t first_id;
    int64_t calls;
};

/* A caller has two tills of its own, and calls them in turn. */
static int call_tills(mesh_node *node, void *arg)
{
    struct caller *caller = arg;
    (void)node;
    for (int64_t i = 0, lines; i < CALLS_EACH; i++) {
        const mesh_request to = REQUEST(caller->first_id + (size_t)i % 2);
        INVOKE(&to, till_count, 1, &lines);
        COUNTS_NEED(lines == caller->calls++ / 2 + 1);
    }
    return MESH_OK;
}

static int64_t many_callers(void)
{
    static struct caller callers[COUNTS_IDS / 2];
    const size_t count = (size_t)counts_size;
    COUNTS_NEED(count <= COUNTS_IDS / 2);
    for (size_t i = 0; i < count; i++) {
        callers[i].first_id = 2 * i;
        COUNTS_NEED(mesh_spawn(counts_node, call_tills, &callers[i], &callers[i].task) == MESH_OK);
    }
    for (size_t i = 0; i < count; i++)
        COUNTS_NEED(mesh_await(callers[i].task, MESH_NEVER, NULL) == MESH_OK);
    return counts_size * CALLS_EACH;
}

/* ---- A process with a large state ---- */

struct cart {
    struct items items;
    mesh_bytes picture;
    int64_t visits;
};
MESH_FIELDS(cart, (struct items, items), picture, visits);
MESH_METHODS(cart, "Cart", (void, fill, (int64_t, mesh_bytes)), (size_t, add, (struct item)), (int64_t, visit, (void)),
             (size_t, lines, (void), const), (struct items, newest, (void), const));

int cart_fill(struct cart *c, int64_t lines, mesh_bytes picture)
{
    while (lines-- > 0)
        mesh_push(&c->items, tea);
    c->picture = picture;
    return MESH_OK;
}

int cart_add(struct cart *c, struct item item, size_t *lines)
{
    mesh_push(&c->items, item);
    *lines = c->items.count;
    return MESH_OK;
}

int cart_visit(struct cart *c, int64_t *visits)
{
    *visits = ++c->visits;
    return MESH_OK;
}

int cart_lines(const struct cart *c, size_t *lines)
{
    *lines = c->items.count;
    return MESH_OK;
}

/* No compiler can prove that mesh_push leaves the cart unchanged. */
int cart_newest(const struct cart *c, struct items *newest)
{
    mesh_push(newest, c->items.items[c->items.count - 1]);
    return MESH_OK;
}

MESH_ACTOR(cart);

static mesh_request filled_cart(int64_t lines, int64_t picture_bytes)
{
    static bool filled;
    const mesh_request to = REQUEST(0);
    const mesh_bytes picture = {filler, (size_t)picture_bytes};
    COUNTS_NEED(picture.len <= sizeof filler);
    if (!filled)
        INVOKE(&to, cart_fill, lines, picture);
    filled = true;
    return to;
}

static int64_t call_const(void)
{
    const mesh_request to = filled_cart(counts_size, 0);
    for (size_t i = 0, lines; i < COUNTS_REPEATS; i++) {
        INVOKE(&to, cart_lines, &lines);
        COUNTS_NEED(lines == (size_t)counts_size);
    }
    return COUNTS_REPEATS;
}

static int64_t call_unproven(void)
{
    const mesh_request to = filled_cart(counts_size, 0);
    for (int i = 0; i < COUNTS_REPEATS; i++) {
        struct items newest;
        INVOKE(&to, cart_newest, &newest);
        COUNTS_NEED(newest.count == 1 && newest.items[0].cents == tea.cents);
    }
    COUNTS_NEED(mesh_release_all() == MESH_OK);
    return COUNTS_REPEATS;
}

static int64_t append(void)
{
    static size_t added;
    const mesh_request to = filled_cart(counts_size, 0);
    for (size_t i = 0, lines; i < COUNTS_APPENDS; i++) {
        INVOKE(&to, cart_add, tea, &lines);
        COUNTS_NEED(lines == (size_t)counts_size + ++added);
    }
    return COUNTS_APPENDS;
}

static int64_t visit(mesh_request to)
{
    static int64_t made;
    for (int64_t i = 0, visits; i < COUNTS_LARGE_REPEATS; i++) {
        INVOKE(&to, cart_visit, &visits);
        COUNTS_NEED(visits == ++made);
    }
    return COUNTS_LARGE_REPEATS;
}

static int64_t visit_bytes(void)
{
    return visit(filled_cart(0, counts_size));
}

static int64_t visit_list(void)
{
    return visit(filled_cart(counts_size, 0));
}

/* ---- Conversions of a list of structs, there and back ---- */

struct order {
    struct items items;
};
MESH_FIELDS(order, (struct items, items));

enum conversion { CONVERT_TERM, CONVERT_JSON, CONVERT_FROM_JSON };

static void convert(enum conversion conversion, bool frees)
{
    static mesh_buf buf;
    static struct item items[COUNTS_LIST];
    const struct order order = {{.items = items, .count = COUNTS_LIST}};
    struct order back = {0};
    if (items[0].sku == NULL) {
        mesh_buf_init(&buf);
        for (int i = 0; i < COUNTS_LIST; i++)
            items[i] = (struct item){tea.sku, 1 + i % 9, 99 + 50 * i};
    }
    if (conversion == CONVERT_TERM) {
        COUNTS_NEED(mesh_struct_build(&buf, mesh_struct(order_fields, &order), NULL) == MESH_OK);
        COUNTS_NEED(mesh_struct_read(mesh_buf_term(&buf), mesh_struct(order_fields, &back), NULL) == MESH_OK);
    } else {
        if (conversion == CONVERT_JSON || buf.len == 0)
            COUNTS_NEED(mesh_to_json(&buf, mesh_struct(order_fields, &order), 0, NULL) == MESH_OK);
        COUNTS_NEED(mesh_from_json(mesh_buf_bytes(&buf), mesh_struct(order_fields, &back), NULL) == MESH_OK);
    }
    COUNTS_NEED(back.items.count == COUNTS_LIST);
    const struct item *last = &back.items.items[COUNTS_LIST - 1];
    COUNTS_NEED(last->cents == items[COUNTS_LIST - 1].cents && strcmp(last->sku, tea.sku) == 0);
    if (frees)
        mesh_struct_free(mesh_struct(order_fields, &back));
}

/* In a handler, the strings that are read end with its memory. In a task, the struct owns each, and must be freed. */
struct converter {
    int64_t runs;
};
MESH_FIELDS(converter, runs);
MESH_METHODS(converter, "Converter", (void, run, (int)));

int converter_run(struct converter *c, int conversion)
{
    c->runs++;
    convert((enum conversion)conversion, false);
    return MESH_OK;
}

MESH_ACTOR(converter);

static int64_t convert_in_task(enum conversion conversion)
{
    for (int i = 0; i < COUNTS_LARGE_REPEATS; i++)
        convert(conversion, true);
    return (int64_t)COUNTS_LARGE_REPEATS * COUNTS_LIST;
}

static int64_t convert_term(void)
{
    return convert_in_task(CONVERT_TERM);
}

static int64_t convert_json(void)
{
    return convert_in_task(CONVERT_JSON);
}

static int64_t convert_in_handler(void)
{
    const mesh_request to = REQUEST(0);
    for (int i = 0; i < COUNTS_LARGE_REPEATS; i++)
        INVOKE(&to, converter_run, (int)counts_size);
    return (int64_t)COUNTS_LARGE_REPEATS * COUNTS_LIST;
}

const struct counts_workload counts_workloads[] = {
    {"cast", cast, COUNTS_LOCAL},
    {"integer", call_integer, COUNTS_LOCAL},
    {"double", call_double, COUNTS_LOCAL},
    {"structs", call_structs, COUNTS_LOCAL},
    {"block", call_block, COUNTS_LOCAL},
    {"echo", echo, COUNTS_LOCAL},
    {"const", call_const, COUNTS_LOCAL},
    {"unproven", call_unproven, COUNTS_LOCAL},
    {"append", append, COUNTS_LOCAL},
    {"term", convert_term, COUNTS_LOCAL},
    {"json", convert_json, COUNTS_LOCAL},
    {"convert_in_handler", convert_in_handler, COUNTS_LOCAL},
    {"remote", many_callers, COUNTS_REMOTE},
    {"durable", many_callers, COUNTS_DURABLE},
    {"durable_const", call_const, COUNTS_DURABLE},
    {"durable_unproven", call_unproven, COUNTS_DURABLE},
    {"durable_bytes", visit_bytes, COUNTS_DURABLE},
    {"durable_list", visit_list, COUNTS_DURABLE},
    {0},
};

void counts_register(mesh_node *node)
{
    COUNTS_NEED(mesh_register_module(node, &till_module) == MESH_OK);
    COUNTS_NEED(mesh_register_module(node, &cart_module) == MESH_OK);
    COUNTS_NEED(mesh_register_module(node, &converter_module) == MESH_OK);
}
