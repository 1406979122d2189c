/* Random typed programs build, receive, copy and keep strings and lists: in handlers, in tasks and on a plain thread.
 * Each value must keep its contents for as long as mesh/actor.h promises. A model has a number for each string, from
 * which its text follows. AddressSanitizer finds what a comparison can miss: a stale read, a second free or a leak. */
#include <stdio.h>

#include <mesh/actor.h>
#include <mesh_test.h>

#include "base/util/threads/simulation.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/random.h"

enum { VARIABLES = 3, LINES_MAX = 40, TEXT_BYTES = 200, DEPTH_MAX = 2, STEPS = 12, KEEPERS = 2 };

struct line {
    const char *text;
};
MESH_FIELDS(line, text);
MESH_LIST(lines, struct line);

struct page {
    const char *title;
    struct lines lines;
};
MESH_FIELDS(page, title, (struct lines, lines));

struct model {
    unsigned title, lines[LINES_MAX];
    size_t count;
};

/* ---- The modules ---- */

struct source {
    int unused;
};
MESH_FIELDS(source, unused);
MESH_METHODS(source, "Source", (const char *, text, (unsigned)), (struct page, page, (unsigned)));

/* A keeper holds three pages between calls: `saved`, `unsaved`, and one that consists of `title` and `lines`. */
struct keeper {
    struct page saved, unsaved;
    const char *title;
    struct lines lines;
};
MESH_FIELDS(keeper, (struct page, saved), (MESH_UNSAVED, unsaved), (MESH_UNSAVED, title), (MESH_UNSAVED, lines));
MESH_METHODS(keeper, "Keeper", (struct page, run, (mesh_process *, unsigned, const char *, struct page)));

static const mesh_request the_source = {.capability = "c", .id = {"s", 1}};
static mesh_node *node;
static uint64_t seed;
static struct model places[KEEPERS][3], returned;
static unsigned given; /* the number from which the arguments of the running keeper_run were made */

/* Returns the string that belongs to a number. Some are too long to fit inside a reply's message. Number 0 is the empty
 * string. */
static const char *text_of(unsigned number, char text[TEXT_BYTES])
{
    snprintf(text, TEXT_BYTES, "%0*u", (int)(number % 150), number);
    return number > 0 ? text : "";
}

static struct model model_of(unsigned number)
{
    struct model m = {.title = number, .count = number % 6};
    for (unsigned i = 0; i < m.count; i++)
        m.lines[i] = number + i + 1;
    return m;
}

int source_text(struct source *s, unsigned number, const char **text)
{
    (void)s;
    *text = mesh_textf("%s", text_of(number, (char[TEXT_BYTES]){0}));
    return MESH_OK;
}

int source_page(struct source *s, unsigned number, struct page *page)
{
    const struct model m = model_of(number);
    for (size_t i = 0; i < m.count; i++) {
        mesh_push(&page->lines, (struct line){""});
        (void)source_text(s, m.lines[i], &page->lines.items[i].text);
    }
    return source_text(s, number, &page->title);
}

MESH_ACTOR(source);

/* ---- Programs ---- */

enum context { HANDLER, TASK, THREAD };

struct program {
    enum context context;
    int depth;
    struct page pages[VARIABLES];
    struct model models[VARIABLES];

    /* A plain thread must release its replies, and free its own structs and those of its tasks, including every copy.
     * These arrays collect them. */
    mesh_result replies[STEPS];
    struct page dropped[STEPS * VARIABLES];
    size_t reply_count, dropped_count;
};

static void check(const struct page *page, const struct model *m)
{
    char text[TEXT_BYTES];
    assert_string_equal(page->title != NULL ? page->title : "", text_of(m->title, text));
    assert_int_equal(page->lines.count, m->count);
    for (size_t i = 0; i < m->count; i++)
        assert_string_equal(page->lines.items[i].text, text_of(m->lines[i], text));
}

static void check_all(const struct program *p)
{
    for (size_t i = 0; i < VARIABLES; i++)
        check(&p->pages[i], &p->models[i]);
}

static size_t below(size_t limit)
{
    return random_below(&seed, limit);
}

static unsigned some_number(void)
{
    return 1 + (unsigned)below(100000);
}

static mesh_result *some_reply(struct program *p)
{
    return p->context == THREAD || below(2) == 0 ? &p->replies[p->reply_count++] : NULL;
}

/* Sometimes releases a reply at once. The strings of its typed result must stay valid, except on a plain thread. */
static void maybe_release(const struct program *p, mesh_result *reply)
{
    if (p->context != THREAD && below(2) == 0)
        mesh_result_release(reply);
}

static const char *obtain_text(struct program *p, unsigned number)
{
    const char *text;
    if (p->context != THREAD && below(2) == 0)
        return mesh_textf("%s", text_of(number, (char[TEXT_BYTES]){0}));
    mesh_result *reply = some_reply(p);
    assert_int_equal(mesh_invoke(node, &the_source, reply, source_text, number, &text), MESH_OK);
    maybe_release(p, reply);
    return text;
}

/* Gets a page by a typed call or by matching a reply. On a plain thread, a match frees what the struct owned before, so
 * it is given an empty struct. */
static void obtain_page(struct program *p, struct page *page, unsigned number)
{
    mesh_result result;
    if (below(2) == 0) {
        mesh_result *reply = some_reply(p);
        assert_int_equal(mesh_invoke(node, &the_source, reply, source_page, number, page), MESH_OK);
        maybe_release(p, reply);
        return;
    }
    if (p->context == THREAD)
        *page = (struct page){0};
    assert_int_equal(mesh_callf(node, &the_source, &result, mesh_message(source_page, number)), MESH_OK);
    assert_int_equal(mesh_match(result.value, "~m", mesh_struct(page_fields, page)), MESH_OK);
    mesh_result_release(&result);
}

/* Appends to a copy of the list. The function is not inlined, so that every call has its copy at the same address. */
__attribute__((noinline)) static struct lines with_line(struct lines lines, const char *text)
{
    mesh_push(&lines, (struct line){text});
    return lines;
}

static void run(struct program *p);

/* A task works on the variables of its parent, or on copies in its own stack. It also makes an untyped call. */
struct child {
    struct program program;
    unsigned number;
    mesh_result reply;
    mesh_bytes view;
};

static int run_child(mesh_node *here, void *arg)
{
    struct child *child = arg;
    assert_int_equal(mesh_callf(here, &the_source, &child->reply, mesh_message(source_text, child->number)), MESH_OK);
    assert_int_equal(mesh_match(child->reply.value, "~b", &child->view), MESH_OK);
    if (below(2) == 0) {
        run(&child->program);
    } else {
        struct program copy = child->program;
        run(&copy);
        child->program = copy;
    }
    return MESH_OK;
}

static int run_detached(mesh_node *here, void *unused)
{
    (void)here;
    (void)unused;
    run(&(struct program){.context = TASK, .depth = 1});
    return MESH_OK;
}

/* Frees all pages, the oldest copy first, because a list that has been emptied no longer points to its strings. */
static void free_pages(struct program *p)
{
    for (size_t i = 0; i < p->dropped_count + VARIABLES; i++) {
        struct page *page = i < p->dropped_count ? &p->dropped[i] : &p->pages[i - p->dropped_count];
        mesh_struct_free(mesh_struct(page_fields, page));
    }
}

/* Runs two tasks. They start with the parent's values, and afterwards the parent takes one value from each. */
static void fan_out(struct program *p)
{
    struct child children[2];
    mesh_task *tasks[2];
    char text[TEXT_BYTES];
    for (size_t i = 0; i < 2; i++) {
        children[i] = (struct child){{.context = TASK, .depth = p->depth + 1}, .number = some_number()};
        if (p->context != THREAD) { /* a match in the task would take over what the thread's struct owns */
            memcpy(children[i].program.pages, p->pages, sizeof p->pages);
            memcpy(children[i].program.models, p->models, sizeof p->models);
        }
        assert_int_equal(mesh_spawn(node, run_child, &children[i], &tasks[i]), MESH_OK);
    }
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(mesh_await(tasks[i], MESH_NEVER, NULL), MESH_OK);
    for (size_t i = 0; i < 2; i++) {
        const mesh_bytes wanted = mesh_str(text_of(children[i].number, text));
        assert_true(children[i].view.len == wanted.len && memcmp(children[i].view.data, wanted.data, wanted.len) == 0);
        mesh_result_release(&children[i].reply);
        check_all(&children[i].program);
        if (p->context != THREAD) {
            p->pages[i] = children[i].program.pages[0];
            p->models[i] = children[i].program.models[0];
        } else {
            free_pages(&children[i].program);
        }
    }
}

static void step(struct program *p)
{
    const size_t at = below(VARIABLES), other = below(VARIABLES), action = below(12);
    struct page *page = &p->pages[at];
    struct model *m = &p->models[at];
    const unsigned number = some_number();
    for (size_t i = 0; i < VARIABLES; i++)
        p->dropped[p->dropped_count++] = p->pages[i];
    if (action == 0) {
        page->title = obtain_text(p, m->title = number);
    } else if (action == 1) {
        obtain_page(p, page, number);
        *m = model_of(number);
    } else if (action <= 3) {
        *page = p->pages[other];
        *m = p->models[other];
    } else if (action == 4 && p->context != THREAD) { /* On a plain thread, an emptied list would reuse its memory. */
        m->count = page->lines.count = 0;
    } else if (action == 5 && p->depth < DEPTH_MAX) {
        fan_out(p);
    } else if (action == 6 && p->depth == 0) {
        assert_int_equal(mesh_spawn(node, run_detached, NULL, NULL), MESH_OK);
    } else if (action <= 8 && p->models[other].count < LINES_MAX) {
        *page = p->pages[other];
        *m = p->models[other];
        page->lines = with_line(page->lines, obtain_text(p, m->lines[m->count++] = number));
    } else if (m->count < LINES_MAX) {
        const char *text = obtain_text(p, number);
        for (size_t left = 1 + below(4); left > 0 && m->count < LINES_MAX; left--) {
            mesh_push(&page->lines, (struct line){text});
            m->lines[m->count++] = number;
        }
    }
}

static void run(struct program *p)
{
    p->reply_count = p->dropped_count = 0;
    for (size_t left = below(STEPS); left > 0; left--) {
        step(p);
        check_all(p);
    }
}

int keeper_run(struct keeper *k, mesh_process *self, unsigned which, const char *title, struct page page,
               struct page *result)
{
    struct program p = {.context = HANDLER, .pages = {k->saved, k->unsaved, {k->title, k->lines}}};
    (void)self;
    memcpy(p.models, places[which], sizeof p.models);
    check_all(&p);
    const size_t at = below((size_t)2 * VARIABLES);
    if (at < VARIABLES) {
        p.pages[at] = (struct page){title, page.lines};
        p.models[at] = model_of(given);
    }
    run(&p);
    *k = (struct keeper){p.pages[0], p.pages[1], p.pages[2].title, p.pages[2].lines};
    memcpy(places[which], p.models, sizeof p.models);
    if (below(2) == 0 && places[which][2].count < LINES_MAX) { /* This appends in place if the state's list has room. */
        mesh_push(&k->lines, (struct line){title});
        places[which][2].lines[places[which][2].count++] = given;
    }
    *result = p.pages[at % VARIABLES];
    returned = p.models[at % VARIABLES];
    return MESH_OK;
}

MESH_ACTOR(keeper);

static void run_in_handler(void)
{
    const unsigned which = (unsigned)below(KEEPERS);
    const mesh_request keeper = {.capability = "c", .id = {&"ab"[which], 1}};
    struct page page, result;
    mesh_result first, second;
    assert_int_equal(mesh_invoke(node, &the_source, &first, source_page, given = some_number(), &page), MESH_OK);
    assert_int_equal(mesh_invoke(node, &keeper, &second, keeper_run, which, page.title, page, &result), MESH_OK);
    check(&result, &returned);
    mesh_result_release(&first);
    mesh_result_release(&second);
}

static void run_on_thread(void)
{
    struct program p = {.context = THREAD};
    run(&p);
    free_pages(&p);
    for (size_t i = 0; i < p.reply_count; i++)
        mesh_result_release(&p.replies[i]);
    assert_int_equal(mesh_release_all(), MESH_OK);
}

TEST(values_keep_their_contents)
{
    for (uint64_t first = 1; first <= random_seeds(12); first++) {
        seed = first;
        memset(places, 0, sizeof places);
        mesh_test_begin(first);
        simulation_here()->is_unchecked = first % 3 == 0;
        node = new_node((mesh_node_options){.store = first % 2 == 0 ? mesh_test_store() : NULL});
        assert_int_equal(mesh_register_module(node, &source_module), MESH_OK);
        assert_int_equal(mesh_register_module(node, &keeper_module), MESH_OK);
        assert_int_equal(mesh_register_capability(node, "c", NULL), MESH_OK);
        for (int round = 0; round < 30; round++)
            (below(3) > 0 ? run_in_handler : run_on_thread)();
        mesh_test_advance(1000);
        mesh_test_end();
    }
}
