/* Fixture for src/cluster/elixir: see world.h. */
#include "unit/cluster/elixir/world.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "support/fixtures/terms.h"

struct world_peer *world_peer(struct world *w, char peer)
{
    return &w->peers[peer - 'a'];
}

char *world_entry(struct world *w, char peer, char node)
{
    return world_peer(w, peer)->table[node - 'a'];
}

static mesh_bytes name_of(char node, char text[4])
{
    snprintf(text, 4, "%c@h", node);
    return mesh_str(text);
}

static char first_of(mesh_bytes name)
{
    return *(const char *)name.data;
}

/* Writes the first letters of up to seven names to `text`, in alphabetical order. */
static void letters_of(const struct elixir_names *names, char text[8])
{
    size_t count = 0;
    for (int letter = 'a'; letter <= 'z'; letter++)
        for (size_t i = 0; i < names->count; i++)
            if (first_of(names->at[i]) == letter && count < 7)
                text[count++] = (char)letter;
    text[count] = '\0';
}

static void read_letters(mesh_term list, char text[8])
{
    struct elixir_names names;
    assert_true(elixir_read_names(list, &names));
    letters_of(&names, text);
}

static void put_letters(mesh_buf *out, const char *letters, const char *suffix)
{
    struct item_list names;
    char name[8];
    items_init(&names);
    for (; *letters != '\0'; letters++) {
        snprintf(name, sizeof name, "%c%s", *letters, suffix);
        ITEMS_ADD(&names, "~a", mesh_str(name));
    }
    assert_int_equal(items_finish(&names, out), MESH_OK);
}

__attribute__((format(printf, 3, 4))) static void add_effect(struct world *w, char peer, const char *format, ...)
{
    char text[64];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    const size_t len = strlen(w->effects);
    snprintf(w->effects + len, sizeof w->effects - len, "%c: %s; ", peer, text);
}

/* ---- the functions of a peer ---- */

/* Lists the nodes that have `capability` in the peer's table or, if `capability` is 0, all capabilities in that
 * table. */
static void list_table(const struct world_peer *p, char capability, char text[WORLD_LETTERS + 1])
{
    for (int letter = 'a'; letter <= 'z'; letter++) {
        bool listed = capability != 0 && strchr(p->table[letter - 'a'], capability) != NULL;
        for (size_t node = 0; capability == 0 && node < WORLD_LETTERS; node++)
            listed |= strchr(p->table[node], letter) != NULL;
        if (listed)
            *text++ = (char)letter;
    }
    *text = '\0';
}

static bool reads_rows(const struct world_call *c)
{
    char args[200];
    mesh_inspect_text(mesh_buf_term(&c->args), args, sizeof args);
    return strstr(args, "&Mesh.nodes_for/1") != NULL;
}

static void run_map(const struct world_peer *p, const struct world_call *c, mesh_buf *out)
{
    char capabilities[8], nodes[WORLD_LETTERS + 1];
    mesh_term list;
    struct item_list results;
    items_init(&results);
    assert_int_equal(mesh_match(mesh_buf_term(&c->args), "[_, ~t]", &list), MESH_OK);
    read_letters(list, capabilities);
    for (const char *at = capabilities; *at != '\0'; at++) {
        LOCAL_BUF(row);
        list_table(p, *at, nodes);
        put_letters(&row, nodes, "@h");
        if (reads_rows(c))
            ITEMS_ADD(&results, "~t", mesh_buf_term(&row));
        else
            ITEMS_ADD(&results, "~o", (bool)(strchr(p->paused, *at) != NULL));
    }
    assert_int_equal(items_finish(&results, out), MESH_OK);
}

static void run_start(struct world_peer *p, mesh_term args)
{
    mesh_term children, child;
    uint32_t shard;
    memset(p->started, 0, sizeof p->started);
    assert_int_equal(mesh_match(args, "[_, _, [_, [_, _, ~t]]]", &children), MESH_OK);
    for (struct item_cursor at = items_of(children); items_next(&at, &child);) {
        assert_int_equal(mesh_match(child, "{Mesh.Actors.ActorOwner, ~u}", &shard), MESH_OK);
        p->started[shard / 64] |= UINT64_C(1) << shard % 64;
    }
}

static void run_stop(struct world_peer *p, mesh_term args)
{
    struct elixir_shards *sets;
    size_t count;
    assert_true(elixir_read_stop(args, &sets, &count));
    assert_int_equal(count, 1);
    memcpy(p->stopped, sets[0].bits, sizeof p->stopped);
    free(sets);
}

/* Runs an rpc that changes the peer's state, and records it in the world's effects. */
static void run_change(struct world *w, const struct world_call *c)
{
    struct world_peer *p = world_peer(w, c->peer);
    const mesh_term args = mesh_buf_term(&c->args);
    char letters[8], nodes[8];
    mesh_bytes origin;
    mesh_term first, second;
    if (strcmp(c->function, "update_capabilities_from_remote") == 0) {
        assert_int_equal(mesh_match(args, "[~a, ~t]", &origin, &first), MESH_OK);
        read_letters(first, letters);
        add_effect(w, c->peer, "%c has %s", first_of(origin), letters[0] != '\0' ? letters : "none");
        if (!p->deaf)
            memcpy(world_entry(w, c->peer, first_of(origin)), letters, sizeof letters);
    } else if (strcmp(c->function, "multicast") == 0) {
        assert_int_equal(mesh_match(args, "[~t, Mesh.Cluster.Capabilities, :update_capabilities_from_remote, [_, ~t]]",
                                    &first, &second),
                         MESH_OK);
        read_letters(first, nodes);
        read_letters(second, letters);
        add_effect(w, c->peer, "announces %s to %s", letters, nodes);
    } else if (strcmp(c->function, "exit_rebalancing_mode_local") == 0) {
        assert_int_equal(mesh_match(args, "[~t]", &first), MESH_OK);
        read_letters(first, letters);
        add_effect(w, c->peer, "releases %s", letters);
        p->paused[0] = '\0';
    } else if (strcmp(c->function, "zipwith") == 0) {
        run_start(p, args);
        add_effect(w, c->peer, "owners");
    } else if (strcmp(c->function, "stop_actors_for_shards_local") == 0) {
        run_stop(p, args);
        add_effect(w, c->peer, "stops");
    } else {
        assert_string_equal(c->function, "sync_shards");
        add_effect(w, c->peer, "syncs");
    }
}

/* Runs an rpc on its peer, and writes the result to `out`. Returns false if the called function raises an exception. */
static bool run(struct world *w, const struct world_call *c, mesh_buf *out)
{
    const struct world_peer *p = world_peer(w, c->peer);
    const mesh_pid pid = {.number = 7, .creation = 1, .node = "x@h"};
    const bool probes = strcmp(c->function, "whereis") == 0;
    char letters[WORLD_LETTERS + 1];
    if ((p->fails != NULL && strcmp(c->function, p->fails) == 0) || (!p->runs && !probes)) {
        parse_into(out, "{:EXIT, :noproc}");
        return false;
    }
    if (probes) {
        assert_int_equal(p->runs ? mesh_put_pid(out, &pid) : mesh_put_nil(out), MESH_OK);
    } else if (strcmp(c->function, "get_all_env") == 0) {
        parse_into(out, p->settings != NULL ? p->settings : "[]");
    } else if (strcmp(c->function, "get_state") == 0 || strcmp(c->function, "trans") == 0) {
        parse_into(out, p->locked ? ":aborted" : "nil");
    } else if (strcmp(c->function, "all_capabilities") == 0) {
        list_table(p, 0, letters);
        put_letters(out, letters, "");
    } else if (strcmp(c->function, "map") == 0) {
        p->rows != NULL &&reads_rows(c) ? parse_into(out, p->rows) : run_map(p, c, out);
    } else if (strcmp(c->function, "list") == 0) {
        snprintf(letters, sizeof letters, "a%s", p->connected);
        put_letters(out, letters, "@h");
    } else {
        run_change(w, c);
        parse_into(out, ":ok");
    }
    return true;
}

static struct world_call *take_call(struct world *w, size_t i)
{
    struct world_call *c = w->call[i];
    for (w->count--; i < w->count; i++)
        w->call[i] = w->call[i + 1];
    return c;
}

static void free_call(struct world_call *c)
{
    mesh_buf_fini(&c->args);
    free(c);
}

static void answer_calls(struct world *w)
{
    for (size_t i = 0; i < w->count;) {
        const struct world_peer *p = world_peer(w, w->call[i]->peer);
        if (p->up &&
            (p->frozen || (p->registering && strcmp(w->call[i]->function, "map") == 0 && !reads_rows(w->call[i])))) {
            i++;
            continue;
        }
        struct world_call *c = take_call(w, i);
        LOCAL_BUF(value);
        if (p->up) {
            const bool ok = run(w, c, &value);
            elixir_handle_reply(w->elixir, c->number, ok, mesh_buf_term(&value), w->now_ms);
        }
        free_call(c);
    }
}

/* ---- the state machine's side ---- */

static void on_call(void *context, const struct elixir_call *call)
{
    struct world *w = context;
    assert_in_range(w->count, 0, WORLD_CALLS - 1);
    assert_int_not_equal(call->number, 0);
    struct world_call *c = w->call[w->count++] = calloc(1, sizeof *c);
    assert_non_null(c);
    c->peer = first_of(call->peer);
    c->number = call->number;
    snprintf(c->function, sizeof c->function, "%s", call->function);
    mesh_buf_init(&c->args);
    assert_int_equal(mesh_term_check(call->args.data, call->args.len, NULL, NULL), MESH_OK);
    assert_int_equal(mesh_put_term(&c->args, call->args), MESH_OK);
    w->probes += strcmp(c->function, "whereis") == 0;
    w->reads += strcmp(c->function, "all_capabilities") == 0;
}

static void on_capabilities(void *context, mesh_bytes peer, const struct elixir_names *names, uint32_t shards)
{
    struct world *w = context;
    char letters[8];
    letters_of(names, letters);
    snprintf(w->heard, sizeof w->heard, "%c: %s", first_of(peer), letters);
    w->heard_count++;
    w->heard_shards = shards;
}

static void on_settled(void *context, const struct elixir_names *names)
{
    struct world *w = context;
    assert_true(names->count > 0);
    w->settled++;
}

int world_begin(void **state)
{
    static const struct elixir_ops ops = {on_call, on_capabilities, on_settled};
    static struct world w;
    memset(&w, 0, sizeof w);
    w.now_ms = 1000;
    w.elixir = elixir_create("a@h", &ops, &w);
    *state = &w;
    return 0;
}

int world_end(void **state)
{
    struct world *w = *state;
    while (w->count > 0)
        free_call(take_call(w, 0));
    elixir_destroy(w->elixir);
    return 0;
}

void world_wait(struct world *w, uint64_t ms)
{
    for (const uint64_t until_ms = w->now_ms + ms; w->now_ms < until_ms;) {
        w->now_ms += WORLD_STEP_MS;
        elixir_tick(w->elixir, w->now_ms);
        answer_calls(w);
    }
}

void world_up(struct world *w, char peer, bool runs)
{
    char name[4];
    world_peer(w, peer)->up = true;
    world_peer(w, peer)->runs = runs;
    elixir_peer_up(w->elixir, name_of(peer, name), w->now_ms);
    answer_calls(w);
}

void world_down(struct world *w, char peer)
{
    char name[4];
    *world_peer(w, peer) = (struct world_peer){.up = false};
    elixir_peer_down(w->elixir, name_of(peer, name), w->now_ms);
    answer_calls(w);
}

void world_update(struct world *w, char from, char origin, const char *capabilities)
{
    char names[2][4];
    struct elixir_names list;
    LOCAL_BUF(term);
    put_letters(&term, capabilities, "");
    assert_true(elixir_read_names(mesh_buf_term(&term), &list));
    elixir_update(w->elixir, name_of(from, names[0]), name_of(origin, names[1]), &list, w->now_ms);
    answer_calls(w);
}

void world_own(struct world *w, const char *views)
{
    struct elixir_view view[8];
    const char *nodes[8][8];
    char text[64], names[8][8][4];
    size_t count = 0;
    snprintf(text, sizeof text, "%s", views);
    for (char *more, *one = strtok_r(text, " ", &more); one != NULL; one = strtok_r(NULL, " ", &more), count++) {
        char *letters = strchr(one, ':');
        *letters++ = '\0';
        view[count] = (struct elixir_view){one, nodes[count], strlen(letters)};
        for (size_t i = 0; i < view[count].count; i++)
            nodes[count][i] = name_of(letters[i], names[count][i]).data;
    }
    elixir_set_own(w->elixir, view, count, count > 0, w->c_peers, w->now_ms);
    answer_calls(w);
}
