/* Compatibility tests: file stores written in each stored format (tests/support/vectors/store) must still open. After a
 * format change, `unit_store_formats write` creates the new format's files in the working directory. Never change the
 * older files.
 *
 *    1.db, 2.db       killed, with an unmerged journal
 *    2-killed.db      likewise, by release 0.2, and with large values
 *    2-closed.db      the same saves, closed cleanly by that commit
 *    3.db             like 2-killed.db, with tables and tags, and with deleted rows that are not yet swept */
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <mesh.h>

#include "store/file/database/database.h"
#include "store/file/file.h"
#include "store/scan.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000, LARGE_BYTES = 5000 };

#define TEXT(literal)                                                                                                  \
    {                                                                                                                  \
        literal, sizeof(literal) - 1                                                                                   \
    }
#define DELETED                                                                                                        \
    {                                                                                                                  \
        NULL, 0                                                                                                        \
    }

static void save_rows(struct store *store, uint64_t follows, const struct store_row *rows, uint32_t count)
{
    const struct store_save save = {.of = step_id("rows"),
                                    .expected = step_version(follows),
                                    .version = step_version(follows + 1),
                                    .shard = 77,
                                    .rows = rows,
                                    .row_count = count};
    step_save(store, &save, MESH_OK);
}

static mesh_bytes large_value(char letter)
{
    static char values[2][LARGE_BYTES];
    return (mesh_bytes){memset(values[letter % 2], letter, LARGE_BYTES), LARGE_BYTES};
}

static void save_as(struct store *store, const char *id, uint64_t follows, uint64_t generation,
                    const struct store_row *rows, size_t size)
{
    const struct store_save save = {.of = step_id(id),
                                    .expected = step_version(follows),
                                    .version = step_version(follows + 1),
                                    .rows = rows,
                                    .row_count = (uint32_t)(size / sizeof *rows),
                                    .generation = generation};
    step_save(store, &save, MESH_OK);
}

/* Saves a large value. That of round 0 ends up in the table, and that of round 1 in the journal. */
static void save_large(struct store *store, uint64_t round)
{
    const struct store_row rows[] = {{STORE_STATE, TEXT(""), large_value('s'), 0},
                                     {STORE_KEY, TEXT("k"), large_value('r'), 900}};
    save_as(store, "large", round, 0, &rows[round], sizeof *rows);
}

static void save_tables(struct store *store, uint64_t round)
{
    const struct store_row first[] = {
        {STORE_STATE, TEXT(""), TEXT("state"), 0},     {STORE_TABLE_ROW, TEXT("t\0a"), TEXT("1"), 0},
        {STORE_TABLE_ROW, TEXT("t\0b"), TEXT("2"), 0}, {STORE_TABLE_ROW, TEXT("t\0c"), large_value('c'), 0},
        {STORE_TABLE_ROW, TEXT("t\0d"), TEXT("4"), 0}, {STORE_TABLE_ROW, TEXT("u\0"), TEXT("5"), 0},
        {STORE_TAG, TEXT("color"), TEXT("r\0d"), 0},   {STORE_TAG, TEXT("size"), TEXT("s"), 0}};
    const struct store_row hole[] = {{STORE_TABLE_RANGE, TEXT("t\0b"), TEXT("t\0c"), 0}};
    const struct store_row second[] = {{STORE_TABLE_ROW, TEXT("t\0e"), TEXT("6"), 0},
                                       {STORE_TABLE_RANGE, TEXT("t\0d"), TEXT("t\1"), 0},
                                       {STORE_TAG, TEXT("size"), TEXT("m"), 0}};
    if (round == 1) {
        save_as(store, "tables", 2, 7, second, sizeof second);
        return;
    }
    save_as(store, "tables", 0, 7, first, sizeof first);
    save_as(store, "reborn", 0, 8, first, sizeof first);
    assert_int_equal(store_settle(store, &(mesh_reason){""}), MESH_OK);
    save_as(store, "tables", 1, 7, hole, sizeof hole);
    save_as(store, "reborn", 1, 9, first, 2 * sizeof *first);
}

/*
 * Writes the files of the current format. Some states are in the table, some in the journal, one is in both, and one is
 * deleted. The same holds for the other rows.
 */
static void write_files(const char *path)
{
    static const struct store_row old[] = {{STORE_REMINDER, {"a", 1}, {"1", 1}, 100},
                                           {STORE_REMINDER, {"b", 1}, {"2", 1}, 200}},
                                  new[] = {{STORE_REMINDER, {"a", 1}, {NULL, 0}, 0},
                                           {STORE_POST, {"c", 1}, {"3", 1}, 300},
                                           {STORE_MARK, {"d", 1}, {"4", 1}, 0}};
    const pid_t pid = fork();
    if (pid == 0) {
        database_sweep_bytes = 0;
        journal_preallocate_bytes = 0;
        struct store *store = step_open_store(path);
        step_do(store, "table", 0, "one");
        step_do(store, "both", 0, "old");
        step_do(store, "gone", 0, "old");
        save_rows(store, 0, old, 2);
        save_large(store, 0);
        save_tables(store, 0);
        store_close(store, LONG_MS);
        store = step_open_store(path);
        step_do(store, "both", 1, "new");
        step_do(store, "journal", 0, "two");
        save_rows(store, 1, new, 3);
        save_large(store, 1);
        save_tables(store, 1);
        const struct store_save goes = {.of = step_id("gone"), .expected = step_version(1)};
        step_save(store, &goes, MESH_OK);
        kill(getpid(), SIGKILL);
    }
    waitpid(pid, NULL, 0);
}

static void assert_states(struct store *store)
{
    step_assert(store, "table", 1, "one");
    step_assert(store, "both", 2, "new");
    step_assert(store, "journal", 1, "two");
    step_assert(store, "gone", 0, "");
}

static void add_row(void *context, const struct store_row *row)
{
    unsigned *sum = context;
    const unsigned char name = *(const unsigned char *)row->name.data, value = *(const unsigned char *)row->value.data;
    *sum += (name - 'a' + 1U) << (value - '0') * 4;
}

static void keep_due(void *context, const struct store_due *due)
{
    uint64_t *due_ms = context;
    assert_memory_equal(due->of.id.data, "rows", 4);
    *due_ms = due->due_ms;
}

static void assert_rows(struct store *store)
{
    const struct store_id of = step_id("rows");
    struct store_version version;
    unsigned rows = 0;
    uint64_t due_ms = 0, shards[STORE_SHARD_WORDS] = {[1] = 1ULL << 13};
    assert_int_equal(store_load(store, &of, &version, add_row, &rows), MESH_OK);
    assert_int_equal(version.count, 2);
    assert_int_equal(rows, 0x43200);
    assert_int_equal(store_list_due(store, of.capability, shards, 1000, NULL, keep_due, &due_ms), MESH_OK);
    assert_int_equal(due_ms, 200);
}

struct text {
    char bytes[512];
    size_t len;
};

/* Appends bytes to a text. A NUL is shown as a dot, and a large value as its letter and a star. */
static void append(struct text *text, mesh_bytes bytes, char end)
{
    const char *data = bytes.data;
    const bool is_large = bytes.len == LARGE_BYTES && bytes_equal(bytes, large_value(data[0]));
    assert_true(text->len + (is_large ? 2 : bytes.len) + 2 < sizeof text->bytes);
    for (size_t i = 0; i < (is_large ? 2 : bytes.len); i++)
        text->bytes[text->len++] = (char)(is_large && i == 1 ? '*' : data[i] != '\0' ? data[i] : '.');
    text->bytes[text->len++] = end;
}

static int append_scanned(void *context, const struct store_scanned *found)
{
    append(context, found->row.name, '=');
    append(context, found->row.value, ' ');
    return MESH_OK;
}

static void assert_scan(struct store *store, const char *id, const char *expected)
{
    struct text text = {.len = 0};
    const struct store_scan_query query = {.like = step_id(id)};
    assert_int_equal(store_scan(store, &query, append_scanned, &text, &(mesh_reason){""}), MESH_OK);
    assert_string_equal(text.bytes, expected);
}

static void append_summary(void *context, const struct store_summary *item)
{
    append(context, item->name, '=');
    append(context, item->part == STORE_TAG ? item->value : (mesh_bytes){&(char){(char)('0' + item->count)}, 1}, ' ');
    assert_int_equal(item->generation, 7);
}

static void append_tagged(void *context, const struct store_tagged *found)
{
    append(context, found->id, '=');
    append(context, found->value, ' ');
}

static void assert_everything(struct store *store)
{
    const struct store_id of = step_id("tables");
    struct store_tag_query query = {of.capability, of.module, TEXT("color"), .limit = 9};
    struct text text = {.len = 0};
    assert_states(store);
    assert_rows(store);
    assert_int_equal(store_list_tables(store, &of, append_summary, &text), MESH_OK);
    assert_int_equal(store_find_tagged(store, &query, append_tagged, &text), MESH_OK);
    query.tag = mesh_str("size");
    assert_int_equal(store_find_tagged(store, &query, append_tagged, &text), MESH_OK);
    assert_string_equal(text.bytes, "t=3 u=1 color=r.d size=m tables=r.d tables=m ");
    assert_scan(store, "large", "=s* k=r* ");
    assert_scan(store, "tables", "=state t.a=1 t.c=c* t.e=6 u.=5 color=r.d size=m ");
    assert_scan(store, "reborn", "=state t.a=1 ");
}

/* Asserts the format number at byte 63 of a file. Older versions read it there, and refuse a newer format. */
static void assert_format(const char *path, int format)
{
    char head[100];
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    assert_int_equal(fread(head, sizeof head, 1, file), 1);
    fclose(file);
    assert_int_equal(head[63], format);
}

/* Checks that the files of this format open, and that they have the current format afterwards. */
static void open_kept(const char *name, int format)
{
    folder_copy_vector(name, "a.db");
    assert_format(folder_path("a.db"), format);
    for (int round = 0; round < 2; round++) {
        struct store *store = step_open_store(folder_path("a.db"));
        assert_format(folder_path("a.db"), DATABASE_FORMAT);
        assert_format(folder_path("a.db.journal"), JOURNAL_FORMAT);
        assert_states(store);
        if (format > 1)
            assert_rows(store);
        if (strchr(name, '-') != NULL)
            assert_scan(store, "large", "=s* k=r* ");
        store_close(store, LONG_MS);
    }
}

FIXTURE(folder_make, folder_remove)

TEST(a_store_of_format_1_opens)
{
    static const struct store_row rows[] = {{STORE_REMINDER, {"b", 1}, {"2", 1}, 200},
                                            {STORE_POST, {"c", 1}, {"3", 1}, 300},
                                            {STORE_MARK, {"d", 1}, {"4", 1}, 0}};
    open_kept("1.db", 1);
    for (int round = 0; round < 2; round++) {
        struct store *store = step_open_store(folder_path("a.db"));
        if (round == 0) {
            save_rows(store, 0, rows, 1);
            save_rows(store, 1, rows + 1, 2);
        }
        assert_rows(store);
        store_close(store, LONG_MS);
    }
}

TEST(stores_of_format_2_open)
{
    open_kept("2.db", 2);
    open_kept("2-killed.db", 2);
    open_kept("2-closed.db", 2);
}

static void assert_complete(const char *name)
{
    struct store *store = step_open_store(folder_path(name));
    assert_everything(store);
    store_close(store, LONG_MS);
}

TEST(a_store_of_format_3_opens)
{
    folder_copy_vector("3.db", "a.db");
    assert_complete("a.db");
    assert_complete("a.db");
}

static void rescue_whole(const char *from, const char *to)
{
    struct store_rescued found;
    assert_int_equal(store_rescue(folder_path(from), folder_path(to), &found, &(mesh_reason){""}), MESH_OK);
    assert_int_equal(found.damaged_rows + found.damaged_commits, 0);
}

TEST(rescue_and_export_read_format_2_without_an_upgrade)
{
    struct store *store = NULL;
    folder_copy_vector("2-killed.db", "a.db");
    rescue_whole("a.db", "b.db");
    assert_format(folder_path("a.db"), 2);
    store = step_open_store(folder_path("b.db"));
    assert_states(store);
    assert_rows(store);
    assert_scan(store, "large", "=s* k=r* ");
    store_close(store, LONG_MS);
    folder_copy_vector("2-closed.db", "a.db");
    assert_int_equal(store_open_for_export(folder_path("a.db"), &store, &(mesh_reason){""}), MESH_OK);
    assert_scan(store, "large", "=s* k=r* ");
    store_close(store, LONG_MS);
    assert_format(folder_path("a.db"), 2);
}

TEST(commands_leave_format_2_as_it_is)
{
    struct store *store = NULL;
    const struct store_id of = step_id("large");
    const struct store_row row = {STORE_STATE, TEXT(""), large_value('t'), 0};
    struct text text = {.len = 0};
    folder_copy_vector("2-killed.db", "a.db");
    assert_int_equal(store_open_existing(folder_path("a.db"), &store, &(mesh_reason){""}), MESH_OK);
    assert_non_null(strstr(store_lacks_tables(store), "start a node"));
    assert_states(store);
    save_as(store, "large", 2, 0, &row, sizeof row);
    assert_scan(store, "large", "=t* k=r* ");
    assert_rows(store);
    assert_int_equal(store_list_tables(store, &of, append_summary, &text), MESH_OK);
    const struct store_tag_query query = {of.capability, of.module, TEXT("color"), .limit = 9};
    assert_int_equal(store_find_tagged(store, &query, append_tagged, &text), MESH_OK);
    assert_int_equal(text.len, 0);
    store_close(store, LONG_MS);
    assert_format(folder_path("a.db"), 2);
    assert_format(folder_path("a.db.journal"), 2);
    store = step_open_store(folder_path("a.db"));
    assert_null(store_lacks_tables(store));
    assert_scan(store, "large", "=t* k=r* ");
    store_close(store, LONG_MS);
}

TEST(a_save_with_tables_fails_alone_in_format_2)
{
    static struct store_step steps[100];
    const struct store_row row = {STORE_TABLE_ROW, TEXT("t\0a"), TEXT("1"), 0};
    struct store *store = NULL;
    mesh_reason why;
    folder_copy_vector("2-closed.db", "a.db");
    assert_int_equal(store_open_existing(folder_path("a.db"), &store, &why), MESH_OK);
    steps[42].save = (struct store_save){
        .of = step_id("42"), .version = step_version(1), .rows = &row, .row_count = 1, .generation = 7};
    for (int i = 0; i < 100; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        if (i == 42)
            step_begin_save(store, &steps[i]);
        else
            step_begin(store, &steps[i], id, 0, "new");
    }
    for (int i = 0; i < 100; i++)
        assert_int_equal(step_await(&steps[i]), i == 42 ? MESH_ESYSTEM : MESH_OK);
    store_read_permanent_error(store, &why);
    assert_non_null(strstr(why.text, FILE_NO_TABLES));
    step_assert(store, "42", 0, "");
    step_assert(store, "43", 1, "new");
    store_close(store, LONG_MS);
}

TEST(an_upgrade_is_logged_and_keeps_the_permissions)
{
    struct stat file;
    mesh_store *store = NULL;
    folder_copy_vector("2-closed.db", "a.db");
    assert_int_equal(chmod(folder_path("a.db"), 0660), 0);
    assert_int_equal(mesh_store_open(folder_path("a.db"), &store, NULL), MESH_OK);
    mesh_node *node = new_node((mesh_node_options){.store = store, .workers = 1, .log = logged_sink});
    assert_logged("INFO store upgraded; earlier versions of Mesh cannot open it path=*a.db* from_format=2");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
    assert_int_equal(stat(folder_path("a.db"), &file), 0);
    assert_int_equal(file.st_mode & 0777, 0660);
    assert_int_not_equal(access(folder_path("a.db" DATABASE_UPGRADE_SUFFIX), F_OK), 0);
}

TEST(a_newly_written_store_opens)
{
    write_files(folder_path("a.db"));
    assert_complete("a.db");
}

TEST(copies_have_every_row)
{
    write_files(folder_path("a.db"));
    rescue_whole("a.db", "b.db");
    struct store *store = step_open_store(folder_path("a.db"));
    assert_int_equal(store_copy(store, folder_path("c.db"), &(mesh_reason){""}), MESH_OK);
    store_close(store, LONG_MS);
    assert_complete("b.db");
    assert_complete("c.db");
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "write") == 0) {
        write_files("new.db");
        return 0;
    }
    return cases_run(NULL, NULL);
}
