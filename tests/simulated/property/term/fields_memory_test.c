/* Whatever a handler assigns to the strings and lists of a state, the state afterwards has those values, each list is
 * independent of the others, and its memory stays in proportion. The model has plain arrays. */
#include <malloc.h>
#include <stdio.h>

#include <mesh/actor.h>

#include "base/containers/arena.h"
#include "base/term/fields/kept.h"
#include "base/term/fields/memory.h"
#include "support/check.h"
#include "support/random.h"

enum { SHELVES = 3, BOOKS_MAX = 40, TEXT_BYTES = 300 };

struct book {
    char code[4];
    const char *title;
};
MESH_FIELDS(book, code, title);
MESH_LIST(books, struct book);
MESH_LIST(shelves, struct books);

struct library {
    struct shelves shelves;
    const char *motto;
    mesh_bytes seal;
};
MESH_FIELDS(library, (struct shelves, shelves), motto, seal);

static struct model {
    struct model_shelf {
        size_t count;
        char titles[BOOKS_MAX][TEXT_BYTES];
    } shelves[SHELVES];
    char motto[TEXT_BYTES];
} model;

static struct arena *handler_memory;
static struct layout *layout;

static struct arena **memory_of_handler(const void *owner)
{
    (void)owner;
    return &handler_memory;
}

/* Returns a new string, a literal, or a pointer into the state. */
static const char *some_text(uint64_t *seed, const struct library *l)
{
    const struct books *shelf = &l->shelves.items[random_below(seed, SHELVES)];
    switch (random_below(seed, 6)) {
    case 0:
        return random_below(seed, 2) == 0 ? "a literal" : "";
    case 1:
        return l->motto + (l->motto[0] != '\0');
    case 2:
        return shelf->count > 0 ? shelf->items[random_below(seed, shelf->count)].title : "";
    default:
        return mesh_textf("%0*zu", (int)random_below(seed, TEXT_BYTES - 8), random_below(seed, 1000));
    }
}

/* Makes one change. Returns false if the handler must end, because two lists now share their elements. */
static bool change(uint64_t *seed, struct library *l)
{
    static const struct book constant[] = {{"c", "constant"}};
    const size_t at = random_below(seed, SHELVES), other = random_below(seed, SHELVES);
    struct books *shelf = &l->shelves.items[at];
    struct model_shelf *expected = &model.shelves[at];
    const char *text = some_text(seed, l);
    switch (random_below(seed, 16)) {
    case 0:
        *shelf = l->shelves.items[other];
        *expected = model.shelves[other];
        if (at == other || random_below(seed, 2) == 0)
            return false;
        l->shelves.items[other].count = 0; /* The elements have moved to `shelf`, and their old list starts anew. */
        mesh_push(&l->shelves.items[other], (struct book){"", "next"});
        model.shelves[other] = (struct model_shelf){1, {"next"}};
        return true;
    case 1:
        *shelf = (struct books){.items = (struct book *)constant, .count = 1};
        *expected = (struct model_shelf){1, {"constant"}};
        return false;
    case 2:
        if (shelf->count > 0) { /* Removes the first book. */
            shelf->items++;
            shelf->count--;
            memmove(expected->titles[0], expected->titles[1], --expected->count * TEXT_BYTES);
        }
        return true;
    case 3:
        expected->count = shelf->count /= 2;
        return true;
    case 4:
        l->motto = text;
        snprintf(model.motto, TEXT_BYTES, "%s", text);
        return true;
    case 5:
        if (shelf->count > 0) { /* The motto points into an element's array, which a later handler changes. */
            l->motto = strcpy(shelf->items[0].code, "abc");
            strcpy(model.motto, "abc");
        }
        return false;
    case 6:
        if (shelf->count > 0) {
            strcpy(shelf->items[0].code, "x");
            shelf->items[shelf->count - 1].title = text;
            snprintf(expected->titles[expected->count - 1], TEXT_BYTES, "%s", text);
        }
        return true;
    default:
        if (shelf->count < BOOKS_MAX) {
            mesh_push(shelf, (struct book){"", text});
            snprintf(expected->titles[expected->count++], TEXT_BYTES, "%s", text);
        }
        return true;
    }
}

static void end_handler(struct library *l)
{
    const char *dangling = NULL;
    assert_int_equal(kept_copy(layout, l, (mesh_bytes){0}, &dangling), MESH_OK);
    for (struct arena *chunk = handler_memory; chunk != NULL; chunk = chunk->next)
        memset(chunk->bytes, '?', chunk->used);
    arena_free(handler_memory);
    handler_memory = NULL;
}

static struct library *create_library(void)
{
    static const struct fields_host host = {.memory = memory_of_handler};
    struct library *l = calloc(1, fields_size_with_tail(sizeof *l));
    layout = layout_create(library_fields);
    fields_set_host(&host);
    assert_int_equal(fields_set_defaults(library_fields, l), MESH_OK);
    for (int i = 0; i < SHELVES; i++)
        mesh_push(&l->shelves, (struct books){0});
    return l;
}

static void destroy_library(struct library *l)
{
    kept_release_state(library_fields, l);
    layout_destroy(layout);
    free(l);
    fields_set_host(NULL);
}

TEST(a_state_keeps_what_was_assigned)
{
    for (uint64_t first = 1; first <= random_seeds(40); first++) {
        uint64_t seed = first;
        struct library *l = create_library();
        memset(&model, 0, sizeof model);
        for (int handler = 0; handler < 200; handler++) {
            for (size_t left = random_below(&seed, 6); left > 0 && change(&seed, l); left--)
                ;
            end_handler(l);
            assert_string_equal(l->motto, model.motto);
            for (size_t i = 0; i < SHELVES; i++) {
                assert_int_equal(l->shelves.items[i].count, model.shelves[i].count);
                for (size_t j = 0; j < model.shelves[i].count; j++)
                    assert_string_equal(l->shelves.items[i].items[j].title, model.shelves[i].titles[j]);
            }
        }
        destroy_library(l);
    }
}

TEST(memory_follows_the_size_of_the_state)
{
    static const char large[1 << 20];
    struct library *l = create_library();
    void **block = fields_tail(library_fields, l);
    size_t moves = 0;
    for (int i = 0; i < 10000; i++) {
        const void *before = l->shelves.items[0].items;
        mesh_push(&l->shelves.items[0], (struct book){"", ""});
        end_handler(l);
        moves += l->shelves.items[0].items != before;
    }
    assert_in_range(moves, 1, 100);
    l->shelves.items[0].count = 0;
    l->seal = (mesh_bytes){large, sizeof large};
    end_handler(l);
    assert_in_range(malloc_usable_size(*block), sizeof large, 2 * sizeof large);
    l->seal.len = 1;
    for (int i = 0; i < 16; i++)
        end_handler(l);
    assert_in_range(malloc_usable_size(*block), 1, 1024);
    destroy_library(l);
}

/* A stray is a pointer to memory outside the state. It must be found in any element of a list, also of one that is long
 * enough to be checked in groups of LAYOUT_GROUP. */
TEST(a_stray_is_found_and_copied_at_any_position)
{
    struct library *l = create_library();
    for (size_t count = 1; count <= 4 * LAYOUT_GROUP + 1; count++) {
        mesh_push(&l->shelves.items[1], (struct book){"", count % 3 == 0 ? "" : "kept"});
        end_handler(l);
        for (size_t at = 0; at < count; at++) {
            char text[] = "stray";
            l->shelves.items[1].items[at].title = text;
            end_handler(l);
            text[0] = '?';
            assert_string_equal(l->shelves.items[1].items[at].title, "stray");
        }
    }
    destroy_library(l);
}

TEST(the_test_in_groups_has_the_exact_bounds_of_its_range)
{
    const uint64_t gib = UINT64_C(1) << 30;
    for (uint64_t seed = 1, round = 0; round < 300; round++) {
        const uint64_t start = (random_next(&seed) >> 17 & -(4 * gib)) + (round % 8) * gib / 2 - round % 3;
        const uint64_t len = 1 + (random_next(&seed) >> (34 + round % 30));
        const uint64_t distances[] = {0,          len - 1, len,        UINT64_MAX, 2 * gib,
                                      -(2 * gib), 4 * gib, -(4 * gib), -start,     UINT64_C(1) << 63};
        for (size_t i = 0; i < sizeof distances / sizeof *distances; i++) {
            uint64_t pointers[2 * LAYOUT_GROUP][3];
            for (size_t j = 0; j < sizeof pointers / sizeof *pointers; j++)
                pointers[j][0] = start + random_below(&seed, len);
            pointers[LAYOUT_GROUP + round % LAYOUT_GROUP][0] = start + distances[i];
            assert_int_equal(layout_count_within((const char *)pointers, (size_t)2 * LAYOUT_GROUP, sizeof *pointers,
                                                 (mesh_bytes){(const void *)(uintptr_t)start, len}),
                             distances[i] < len ? 2 * LAYOUT_GROUP : LAYOUT_GROUP);
        }
    }
}

/* A state with only strings and one flat list is copied on a fast path, unless it has many elements or many pointers to
 * outside memory. */
struct rack {
    const char *label;
    struct books books;
};
MESH_FIELDS(rack, label, (struct books, books));

TEST(a_flat_state_keeps_any_number_of_changes)
{
    static const struct fields_host host = {.memory = memory_of_handler};
    struct layout *flat = layout_create(rack_fields);
    struct rack *r = calloc(1, fields_size_with_tail(sizeof *r));
    char expected[BOOKS_MAX][24], texts[BOOKS_MAX][24];
    const char *dangling = NULL;
    fields_set_host(&host);
    for (int i = 0; i < 2; i++) { /* empty values need no block */
        assert_int_equal(kept_copy(flat, r, (mesh_bytes){0}, &dangling), MESH_OK);
        assert_true(kept_block_of(flat, r) == NULL && strcmp(r->label, "") == 0);
    }
    for (uint64_t seed = 1, handler = 0; handler < 1000; handler++) {
        if (random_below(&seed, 80) == 0)
            r->books.count = 0;
        else if (r->books.count < BOOKS_MAX)
            mesh_push(&r->books, (struct book){"", strcpy(expected[r->books.count], "new")});
        for (size_t left = random_below(&seed, 14); left > 0 && r->books.count > 0; left--) {
            const size_t at = random_below(&seed, r->books.count);
            snprintf(texts[at], sizeof texts[at], "%.*d", (int)random_below(&seed, 20), (int)(handler % 3));
            r->label = r->books.items[at].title = texts[at];
            memcpy(expected[at], texts[at], sizeof texts[at]);
        }
        assert_int_equal(kept_copy(flat, r, (mesh_bytes){0}, &dangling), MESH_OK);
        memset(texts, '?', sizeof texts);
        arena_free(handler_memory);
        handler_memory = NULL;
        for (size_t at = 0; at < r->books.count; at++)
            assert_string_equal(r->books.items[at].title, expected[at]);
    }
    r->label = texts[0];
    assert_int_equal(kept_copy(flat, r, (mesh_bytes){texts, sizeof texts}, &dangling), MESH_OK);
    assert_string_equal(dangling, "label");
    kept_release_state(rack_fields, r);
    layout_destroy(flat);
    free(r);
    fields_set_host(NULL);
}

/* A list is filled and emptied again and again, like a shopping cart. */
TEST(most_appends_to_a_short_list_allocate_nothing)
{
    struct library *l = create_library();
    size_t allocations = 0;
    end_handler(l);
    for (int i = 0; i < 1000; i++) {
        const struct kept_block *before = kept_block_of(layout, l);
        if (i % 11 == 10)
            l->shelves.items[0].count = 0;
        else
            mesh_push(&l->shelves.items[0], (struct book){"", "tea"});
        allocations += handler_memory != NULL;
        end_handler(l);
        allocations += kept_block_of(layout, l) != before;
    }
    assert_in_range(allocations, 1, 100);
    destroy_library(l);
}

static void read_library(struct library *l)
{
    const mesh_term term = mesh_constant("%{motto: \"first\", shelves: [[%{title: \"a\"}], []]}");
    assert_int_equal(mesh_match(term, "~m", mesh_struct(library_fields, l)), MESH_OK);
}

/* If a value is freed too early or never, the sanitizers fail this test. */
TEST(outside_a_handler_a_struct_owns_its_values)
{
    struct library l = {0};
    read_library(&l);
    const size_t before = mallinfo2().uordblks;
    for (int i = 0; i < 1000; i++) {
        read_library(&l);
        for (int j = 0; j < 20; j++)
            mesh_push(&l.shelves.items[1], (struct book){"", "a literal"});
    }
    assert_in_range(mallinfo2().uordblks, 0, before + 20000);
    struct library moved = l;
    l = (struct library){0};
    read_library(&l);
    mesh_struct_free(mesh_struct(shelves_fields, &l.shelves)); /* This member has the same address as its struct. */
    assert_string_equal(l.motto, "first");
    mesh_struct_free(mesh_struct(library_fields, &l));
    assert_null(l.motto);
    mesh_push(&moved.shelves, (struct books){0});
    assert_string_equal(moved.shelves.items[0].items[0].title, "a");
    mesh_struct_free(mesh_struct(library_fields, &moved));
}

TEST(a_list_with_a_count_and_no_elements_is_left_for_the_save_to_refuse)
{
    struct library *l = create_library();
    const char *dangling = NULL;
    mesh_buf term;
    mesh_buf_init(&term);
    l->shelves.items[1].count = 2;
    assert_int_equal(kept_copy(layout, l, (mesh_bytes){0}, &dangling), MESH_OK);
    assert_int_equal(mesh_struct_build(&term, mesh_struct(library_fields, l), NULL), MESH_EINVAL);
    l->shelves.items[1].count = 0;
    end_handler(l);
    destroy_library(l);
    mesh_buf_fini(&term);
}

/* The values of one read share allocations, but each must last as long as any struct points to it. */
TEST(an_element_that_is_moved_out_outlives_the_rest_of_its_read)
{
    enum { COUNT = 300 };
    static char titles[COUNT][TEXT_BYTES];
    static struct book given[COUNT];
    mesh_buf term;
    mesh_buf_init(&term);
    for (uint64_t seed = 1, i = 0; i < COUNT; i++)
        given[i].title = memset(titles[i], 'a' + (int)i % 26, random_below(&seed, i % 7 == 0 ? TEXT_BYTES : 20));
    struct books all = {.items = given, .count = COUNT}, moved = {0};
    assert_int_equal(mesh_struct_build(&term, mesh_struct(books_fields, &all), NULL), MESH_OK);
    size_t before = 0;
    for (size_t round = 0; round < COUNT; round++) {
        struct books read = {0};
        assert_int_equal(mesh_struct_read(mesh_buf_term(&term), mesh_struct(books_fields, &read), NULL), MESH_OK);
        for (size_t i = 0; i < COUNT; i++)
            assert_string_equal(read.items[i].title, titles[i]);
        mesh_push(&moved, read.items[round]);
        read.items[round].title = "";
        mesh_struct_free(mesh_struct(books_fields, &read));
        before = round == 0 ? mallinfo2().uordblks : before;
    }
    for (size_t i = 0; i < COUNT; i++)
        assert_string_equal(moved.items[i].title, titles[i]);
    mesh_struct_free(mesh_struct(books_fields, &moved));
    assert_in_range(mallinfo2().uordblks, 0, before + 100000);
    mesh_buf_fini(&term);
}

struct big {
    char text[1 << 20];
};
MESH_FIELDS(big, text);
MESH_LIST(bigs, struct big);

TEST(a_short_term_cannot_take_unbounded_memory)
{
    struct bigs list = {0};
    mesh_reason why;
    mesh_buf term;
    mesh_buf_init(&term);
    assert_int_equal(mesh_put_list(&term, 1025), MESH_OK);
    for (int i = 0; i < 1025; i++)
        assert_int_equal(mesh_put_map(&term, 0), MESH_OK);
    assert_int_equal(mesh_put_empty(&term), MESH_OK);
    assert_int_equal(mesh_struct_read(mesh_buf_term(&term), mesh_struct(bigs_fields, &list), &why), MESH_ENOMATCH);
    assert_string_equal(why.text, "its strings and lists would take over 1 GiB");
    mesh_buf_fini(&term);
}
