/* Tests of mesh_store_export and mesh_store_import. Those that do not name an engine run on both. */
#include "support/check.h"

#include <sys/stat.h>
#include <unistd.h>

#include "base/placement/phash2.h"
#include "base/util/clock.h"
#include "node/dump/import.h"
#include "node/storage/quarantine_rows.h"
#include "store/scan.h"
#include "store/tables.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/terms.h"
#include "support/record.h"
#include "support/rounds.h"
#include "support/store/folder.h"
#include "support/store/server.h"
#include "support/store/steps.h"

static char where[512];
static mesh_transfer_result result = {.size = sizeof result};
static mesh_reason why;

/* ---- Lists of records ---- */

/* A list of records, encoded one after the other. */
struct list_of_records {
    mesh_buf terms;
    mesh_reader next;
    /* The source fails instead of returning the record with the number `fail_at`, unless that is 0. */
    uint64_t line, fail_at;
    uint64_t act_at; /* The source calls `act` before returning the record with this number, unless it is 0. */
    void (*act)(void);
};

static struct list_of_records input, output;

static void begin(struct list_of_records *list)
{
    mesh_buf_clear(&list->terms);
    list->fail_at = list->act_at = 0;
}

/* Appends a record to the input, for the process that step_id(id) names. */
static void add(const char *kind, const char *id, const char *format, ...) __attribute__((format(printf, 3, 4)));
static void add(const char *kind, const char *id, const char *format, ...)
{
    char members[256], text[512];
    mesh_buf term;
    va_list args;
    va_start(args, format);
    vsnprintf(members, sizeof members, format, args);
    va_end(args);
    snprintf(text, sizeof text, "%%{kind: \"%s\", capability: \"cap\", module: \"Mod\", id: \"%s\"%s%s}", kind, id,
             members[0] != '\0' ? ", " : "", members);
    parse_new(&term, text);
    assert_int_equal(mesh_buf_append(&input.terms, term.data, term.len), MESH_OK);
    mesh_buf_fini(&term);
}

static void add_keys(const char *id, int from, int to)
{
    for (int i = from; i < to; i++)
        add("key", id, "key: \"%03d\", expires_ms: 99, payload_hash: \"12345678\", reply: %d", i, i);
}

static int next_record(void *context, mesh_term *record, uint64_t *line)
{
    struct list_of_records *list = context;
    *line = ++list->line;
    if (list->line == list->fail_at)
        return MESH_ELOST;
    if (list->line == list->act_at)
        list->act();
    (void)mesh_read_term(&list->next, record);
    return MESH_OK;
}

static int keep_record(void *context, mesh_term record)
{
    return mesh_buf_append(&((struct list_of_records *)context)->terms, record.data, record.len);
}

static int import_with(mesh_transfer_options options)
{
    options.size = sizeof options;
    options.store = where;
    input.next = mesh_reader_of(mesh_buf_term(&input.terms));
    input.line = 0;
    return mesh_store_import(&options, next_record, &input, &result, &why);
}

static int import(mesh_existing existing)
{
    return import_with((mesh_transfer_options){.existing = existing});
}

static int export_with(mesh_transfer_options options)
{
    options.size = sizeof options;
    options.store = where;
    begin(&output);
    return mesh_store_export(&options, keep_record, &output, &result, &why);
}

static void assert_store_has_input(void)
{
    assert_int_equal(export_with((mesh_transfer_options){0}), MESH_OK);
    assert_int_equal(output.terms.len, input.terms.len);
    assert_memory_equal(output.terms.data, input.terms.data, input.terms.len);
}

static void assert_why(const char *text)
{
    assert_contains(why.text, text);
    signal_record("transfer", why.text);
}

/* Opens the store for a transfer, not as a node. PostgreSQL lists a closed connection for a while, and an import would
 * then count it as a running node. */
static struct store *open_store(void)
{
    struct store *store;
    assert_int_equal(store_open_for_transfer(where, false, &store, &why), MESH_OK);
    return store;
}

static struct store *open_store_as_node(void)
{
    struct store *store;
    assert_int_equal(store_open(where, &store, &why), MESH_OK);
    return store;
}

static int load(const char *id, struct store_version *version)
{
    struct store *store = open_store();
    const struct store_id of = step_id(id);
    const int rc = store_load(store, &of, version, ignore_row, NULL);
    store_close(store, 0);
    return rc;
}

/* ---- Both engines ---- */

static void count_due(void *context, const struct store_due *due)
{
    (void)due;
    ++*(int *)context;
}

static void add_cron_process(bool with_anchor)
{
    add("state", "a", "version: 4, saved_ms: 5, state: 1");
    if (with_anchor)
        add("anchor", "a", "%s", "");
    add("tag", "a", "name: \"t\", value: 1");
    add("cron_reminder", "a",
        "name: \"bill\", at_ms: 9, schedule: %%{cron: \"0 9 1 * *\", zone: \"Any/Zone\"}, message: :bill");
    add("row", "a", "part: 16, name: \"f\", value: \"?\", due_ms: 2");
}

static void a_cron_reminder_gets_its_anchor_and_an_orphan_is_not_exported(void **state)
{
    (void)state;
    add_cron_process(false);
    add("stateless", "b", "version: 1");
    add("row", "b", "part: 15, name: \"bill\", value: \"?\", due_ms: 9");
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_int_equal(result.records, 6);
    begin(&input);
    add_cron_process(true);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_int_equal(result.unchanged, 1);
    add("stateless", "b", "version: 1");
    assert_store_has_input();
    add("cron_reminder", "b", "name: \"bill\", at_ms: 9, schedule: %%{cron: \"0 24 * * *\", zone: \"UTC\"}");
    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_EBADTERM);
    assert_why("hour: expected");
}

static void every_kind_of_row_comes_back_unchanged(void **state)
{
    (void)state;
    static uint8_t large[100000];
    mesh_buf record;
    add("stateless", "\\0\\xff", "version: 9223372036854775807");
    add("sent", "\\0\\xff", "number: 3, refused: false");
    add("state", "a", "version: 4, saved_ms: 5, state: %%{b: 1, a: [1.0]}");
    add("post", "a",
        "number: 1, to_capability: \"c\", to_module: \"M\", to_id: \"b\", crashes: 0, payload: 1, init_arg: nil");
    add("sent", "a", "number: 1, refused: false");
    add("mark", "a", "from_capability: \"c\", from_module: \"M\", from_id: \"b\", number: 2, refused: true");
    add("reminder", "a", "name: \"tick\", at_ms: 7, every_ms: 8, message: :tock");
    add_keys("a", 0, 2);
    add("dead_letter", "a",
        "name: \"d\", message: 1, attempt_key: \"0123456789abcdef\", every_ms: 0, attempts: 1, died_ms: 2, reason: "
        "\"\"");
    add("awake", "a", "restarts: 0, restarted_ms: 0");
    add("table_row", "a", "table: \"t\", key: \"\", value: nil");
    add("table_row", "a", "table: \"t\", key: -1, value: %%{a: 1}");
    add("table_row", "a", "table: \"t\", key: {1, :a}, value: \"\"");
    add("table_row", "a", "table: \"t\", key: <<255, 0>>, value: 1");
    add("table_row", "a", "table: \"tu\", key: 1, value: 1");
    add("tag", "a", "name: \"empty\", value: \"\"");
    add("tag", "a", "name: \"level\", value: 3");
    add("row", "a", "part: 127, name: \"\", value: \"\"");
    mesh_buf_init(&record);
    assert_int_equal(
        mesh_build(&record,
                   "%{kind: \"raw_state\", capability: \"cap\", module: \"Mod\", id: ~b, version: 1, value: ~b}",
                   ((mesh_bytes){memset(large, 'z', sizeof large), MESH_ID_MAX}), ((mesh_bytes){large, sizeof large})),
        MESH_OK);
    assert_int_equal(keep_record(&input, mesh_buf_term(&record)), MESH_OK);
    assert_int_equal(
        mesh_build(&record,
                   "%{kind: \"row\", capability: \"cap\", module: \"Mod\", id: ~b, part: 50, name: \"n\", value: ~b}",
                   ((mesh_bytes){large, MESH_ID_MAX}), ((mesh_bytes){large, sizeof large - 1})),
        MESH_OK);
    assert_int_equal(keep_record(&input, mesh_buf_term(&record)), MESH_OK);
    mesh_buf_fini(&record);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_true(result.processes == 3 && result.records == 21 && result.added == 3);
    assert_store_has_input();

    /* The node that holds the process's shard finds its due work. */
    struct store *store = open_store();
    uint64_t shards[STORE_SHARD_WORDS] = {0};
    const uint32_t shard = phash2_binary(mesh_str("a")) % STORE_SHARDS;
    int due = 0;
    shards[shard / 64] = UINT64_C(1) << shard % 64;
    assert_int_equal(store_list_due(store, mesh_str("cap"), shards, UINT64_MAX, NULL, count_due, &due), MESH_OK);
    assert_int_equal(due, 1);
    store_close(store, 0);
}

static void names_select_processes(void **state)
{
    (void)state;
    const mesh_bytes b = mesh_str("b");
    add("state", "b", "state: 1");
    add_keys("b", 0, 1);
    add("state", "a", "state: 1");
    add("state", "ba", "state: 1");
    assert_int_equal(import_with((mesh_transfer_options){.id = b}), MESH_OK);
    assert_true(result.added == 1 && result.records == 2);
    assert_int_equal(import_with((mesh_transfer_options){.module = "Mod"}), MESH_OK);
    assert_true(result.added == 2 && result.unchanged == 1);
    const struct {
        mesh_transfer_options options;
        uint64_t records;
    } cases[] = {{{.capability = "cap"}, 4},
                 {{.capability = "ca"}, 0},
                 {{.module = "Mod"}, 4},
                 {{.capability = "cap", .module = "Mo"}, 0},
                 {{.id = b}, 2},
                 {{.capability = "cap", .id = b}, 2},
                 {{.capability = "cap", .module = "Mod", .id = b}, 2}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(export_with(cases[i].options), MESH_OK);
        assert_int_equal(result.records, cases[i].records);
    }
}

static void a_process_is_overwritten_only_on_request(void **state)
{
    (void)state;
    struct store_version before, after;
    add("state", "a", "version: 5, state: 1");
    add_keys("a", 0, 2);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_int_equal(load("a", &before), MESH_OK);
    begin(&input);
    add("state", "0", "version: 1, state: 1");
    add("state", "a", "version: 2, state: 1");
    add_keys("a", 1, 3);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_EEXISTS);
    assert_true(result.line == 2 && result.added == 0);
    assert_why("already has the process \"a\" (module \"Mod\", capability \"cap\")");
    assert_int_equal(import_with((mesh_transfer_options){.existing = MESH_EXISTING_OVERWRITE, .dry_run = true}),
                     MESH_OK);
    assert_true(result.added == 1 && result.replaced == 1);
    assert_int_equal(import(MESH_EXISTING_KEEP), MESH_OK);
    assert_true(result.added == 1 && result.kept == 1);
    assert_int_equal(load("a", &after), MESH_OK);
    assert_true(store_version_same(before, after));

    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_OK);
    assert_true(result.unchanged == 1 && result.replaced == 1);
    begin(&input);
    add("state", "0", "version: 1, state: 1");
    add("state", "a", "version: 6, state: 1");
    add_keys("a", 1, 3);
    assert_store_has_input();
    struct store *store = open_store();
    step_save(store, &(struct store_save){.of = step_id("a"), .expected = before, .version = before}, MESH_ENOTSAVED);
    store_close(store, 0);
}

static void overwriting_keeps_a_higher_count_of_posts(void **state)
{
    (void)state;
    add("state", "a", "state: 1");
    add("sent", "a", "number: 10");
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    begin(&input);
    add("state", "a", "state: 2");
    add("sent", "a", "number: 5");
    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_OK);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    begin(&input);
    add("state", "a", "version: 2, state: 2");
    add("sent", "a", "number: 10, refused: false");
    assert_store_has_input();
}

static void add_three_processes(int version, int first_key)
{
    begin(&input);
    add("state", "a", "version: %d, state: %d", version, first_key);
    add("state", "b", "version: %d, state: %d", version, first_key);
    add("sent", "b", "number: %d, refused: false", version);
    add_keys("b", first_key, first_key + 9);
    add("state", "c", "version: %d, state: %d", version, first_key);
}

/* Process b takes three saves to import. The source fails before the first save, and between the saves. */
static void an_interrupted_import_serves_no_half_process_and_resumes(void **state)
{
    (void)state;
    struct store_version version;
    int unfinished = 0;
    import_batch_rows = 4;
    for (int at = 2; at <= 11; at += rounds_of(6, 3)) {
        const mesh_existing existing = at == 2 ? MESH_EXISTING_REFUSE : MESH_EXISTING_OVERWRITE;
        add_three_processes(100 * at, at);
        input.fail_at = at == 2 ? 9 : (uint64_t)at;
        assert_int_equal(import(existing), MESH_ELOST);
        const bool has_begun = input.fail_at > 7;
        assert_int_equal(load("b", &version), has_begun ? MESH_ESYSTEM : MESH_OK);
        assert_int_equal(export_with((mesh_transfer_options){0}), has_begun ? MESH_ESYSTEM : MESH_OK);
        if (has_begun)
            assert_why("the import of the process \"b\"");
        unfinished += has_begun;
        input.fail_at = 0;
        assert_int_equal(import(existing), MESH_OK);
        assert_store_has_input();
    }
    assert_int_equal(unfinished, rounds_of(2, 3));
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_int_equal(result.unchanged, 3);
    add_three_processes(1, 50);
    assert_int_equal(import_with((mesh_transfer_options){.id = mesh_str("b")}), MESH_EEXISTS);
    assert_int_equal(load("b", &version), MESH_OK);

    begin(&input); /* The next import deletes too many rows for one save. */
    add("state", "b", "version: 5000, state: 1");
    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_OK);
    assert_int_equal(export_with((mesh_transfer_options){.id = mesh_str("b")}), MESH_OK);
    assert_int_equal(result.records, 2);
}

/* The new records fit into one batch, but the keys that they delete need several. The first process is unchanged. */
static void overwriting_may_delete_more_than_a_batch(void **state)
{
    (void)state;
    import_batch_rows = 8;
    for (int version = 1; version <= 2; version++) {
        begin(&input);
        add("state", "a", "version: 1, state: 1");
        for (char id[] = "b"; id[0] <= 'f'; id[0]++) {
            add("state", id, "version: %d, state: 1", version);
            add_keys(id, 0, version == 1 ? 6 : id[0] == 'b');
        }
        assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_OK);
    }
    assert_int_equal(result.unchanged, 1);
    assert_int_equal(result.replaced, 5);
    assert_store_has_input();
}

/* The CHECK constraint detects whether the import writes a placeholder, which is longer than these states. */
static void small_processes_are_overwritten_whole(void **state)
{
    store_close(open_store(), 0);
    server_ask("CREATE SEQUENCE placeholders; ALTER TABLE mesh_states"
               " ADD CHECK(CASE WHEN length(state)>30 THEN nextval('placeholders')>0 END)");
    overwriting_may_delete_more_than_a_batch(state);
    assert_string_equal(server_ask("SELECT is_called FROM placeholders"), "f");
}

static void add_tagged(int version, int first_row, int rows)
{
    begin(&input);
    add("state", "a", "version: %d, state: 1", version);
    for (int i = first_row; i < first_row + rows; i++)
        add("table_row", "a", "table: \"t\", key: %d, value: %d", i, i);
    add("tag", "a", "name: \"first\", value: %d", first_row);
}

static void count_tagged(void *context, const struct store_tagged *found)
{
    (void)found;
    ++*(uint64_t *)context;
}

static void count_table_rows(void *context, const struct store_summary *item)
{
    *(uint64_t *)context += item->part == STORE_TABLE_ROW ? item->count : 0;
}

/* Checks the index and the counts, which an export does not read. */
static void assert_tagged_and_counted(uint64_t tagged, uint64_t rows)
{
    struct store *store = open_store();
    const struct store_id of = step_id("a");
    const struct store_tag_query query = {of.capability, of.module, mesh_str("first"), .limit = 10};
    uint64_t found = 0, counted = 0;
    assert_int_equal(store_find_tagged(store, &query, count_tagged, &found), MESH_OK);
    assert_int_equal(store_list_tables(store, &of, count_table_rows, &counted), MESH_OK);
    assert_int_equal(found, tagged);
    assert_int_equal(counted, rows);
    store_close(store, 0);
}

static void tables_and_tags_are_compared_and_replaced(void **state)
{
    (void)state;
    add_tagged(1, 0, 3);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_int_equal(result.unchanged, 1);
    add("tag", "a", "name: \"second\", value: 1");
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_EEXISTS);
    add_tagged(1, 0, 2);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_EEXISTS);
    add_tagged(2, 2, 2);
    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_OK);
    assert_store_has_input();
    assert_tagged_and_counted(1, 2);
    for (int stateless = 0; stateless < 2; stateless++) {
        add_tagged(1, 0, 1);
        assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_OK);
        begin(&input);
        add(stateless ? "stateless" : "state", "a", stateless ? "version: 20" : "version: 10, state: 1");
        assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_OK);
        assert_store_has_input();
        assert_tagged_and_counted(0, 0);
    }
}

/* The new tag precedes the rows in the input, and the source fails after two saves of them. */
static void no_tag_finds_a_process_before_its_import_is_complete(void **state)
{
    (void)state;
    struct store_version version;
    import_batch_rows = 4;
    add_tagged(1, 0, 2);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    begin(&input);
    add("state", "a", "state: 1");
    add("tag", "a", "name: \"first\", value: 50");
    for (int i = 50; i < 60; i++)
        add("table_row", "a", "table: \"t\", key: %d, value: 0", i);
    input.fail_at = 12;
    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_ELOST);
    assert_int_equal(load("a", &version), MESH_ESYSTEM);
    assert_tagged_and_counted(0, 8);
    add_tagged(100, 55, 9);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_store_has_input();
    assert_tagged_and_counted(1, 9);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_int_equal(result.unchanged, 1);
    add_tagged(100, 55, 10);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_EEXISTS);
    assert_tagged_and_counted(1, 9);
}

/* ---- One engine ---- */

/* Each activation may set different tags, so an export can have any number of them. */
static void a_process_may_have_more_tags_than_its_last_save_holds(void **state)
{
    (void)state;
    import_batch_rows = 4;
    add("state", "a", "version: 9, state: 1");
    for (int i = 0; i < IMPORT_TAGS_HELD + 6; i++)
        add("tag", "a", "name: \"%04d\", value: 1", i);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_store_has_input();
}

static void assert_refused(uint64_t line, const char *text)
{
    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_EBADTERM);
    assert_int_equal(result.line, line);
    assert_why(text);
    assert_int_equal(export_with((mesh_transfer_options){0}), MESH_OK);
    assert_int_equal(result.records, 0);
    begin(&input);
}

static void duplicate_and_misplaced_records_are_refused(void **state)
{
    (void)state;
    add("state", "a", "state: 1");
    add("state", "b", "state: 1");
    add("stateless", "a", "version: 1");
    assert_refused(3, "duplicate: the process \"a\"");
    add("state", "a", "state: 1");
    add_keys("a", 0, 2);
    add_keys("a", 0, 1);
    assert_refused(4, "has this record twice");
    add_keys("a", 0, 1);
    assert_refused(1, "must be together");
    add("state", "a", "state: 1");
    add("state", "b", "state: 1");
    add_keys("a", 0, 1);
    assert_refused(3, "must be together");
    add("state", "a", "state: 1");
    add("post", "a", "number: 2, to_capability: \"c\", to_module: \"M\", to_id: \"b\", payload: 1");
    add("sent", "a", "number: 1");
    assert_refused(2, "no \"sent\" record with at least that number");
}

/* A rescue leaves such a process if only its state was damaged. */
static void tables_and_tags_without_a_state_are_kept(void **state)
{
    (void)state;
    add("stateless", "a", "version: 1");
    add("table_row", "a", "table: \"t\", key: 1, value: 1");
    add("tag", "a", "name: \"t\", value: 1");
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_store_has_input();

    begin(&input);
    add("stateless", "a", "version: 2");
    add("table_row", "a", "table: \"t\", key: 2, value: 2");
    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_OK);
    assert_store_has_input();

    begin(&input);
    add("stateless", "a", "version: 3");
    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_OK);
    assert_store_has_input();
}

static void tables_and_tags_that_no_handler_could_save_are_refused(void **state)
{
    (void)state;
    add("state", "a", "state: 1");
    add("table_row", "a", "table: \"t\", key: 0.0, value: 1");
    add("table_row", "a", "table: \"t\", key: -0.0, value: 2");
    assert_refused(3, "has this record twice");
    add("state", "a", "state: 1");
    add("row", "a", "part: 11, name: \"t\\0\", value: \"t\\x01\"");
    assert_refused(2, "is reserved for tables and tags");
}

static void add_reminding_sender(int sent, int at_ms)
{
    begin(&input);
    add("state", "a", "state: 1");
    add("sent", "a", "number: %d", sent);
    add("reminder", "a", "name: \"tick\", at_ms: %d", at_ms);
}

static void a_higher_count_of_posts_or_another_due_time_is_a_difference(void **state)
{
    (void)state;
    add_reminding_sender(1, 7);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    add_reminding_sender(2, 7);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_EEXISTS);
    add_reminding_sender(1, 8);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_EEXISTS);
}

static void a_file_store_must_be_closed_and_is_not_created_needlessly(void **state)
{
    (void)state;
    add("state", "a", "state: 1");
    assert_int_equal(import_with((mesh_transfer_options){.dry_run = true}), MESH_OK);
    assert_int_equal(export_with((mesh_transfer_options){0}), MESH_EINVAL);
    struct store *store = open_store();
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_ESYSTEM);
    assert_why("already open");
    store_close(store, 0);
    assert_int_equal(mesh_store_export(NULL, keep_record, NULL, &result, NULL), MESH_EINVAL);
    assert_int_equal(mesh_store_import(&(mesh_transfer_options){.store = where}, next_record, NULL, &result, NULL),
                     MESH_EINVAL);
}

static int count_row(void *context, const struct store_scanned *found)
{
    (void)found;
    ++*(int *)context;
    return MESH_OK;
}

static void a_scan_sees_the_commits_in_the_journal(void **state)
{
    (void)state;
    struct store *store = open_store();
    int rows = 0;
    assert_int_equal(step_do(store, "a", 0, "1"), MESH_OK);
    assert_int_equal(store_scan(store, &(struct store_scan_query){0}, count_row, &rows, &why), MESH_OK);
    assert_int_equal(rows, 1);
    step_check(store);
    store_close(store, 0);
}

static int delete_all_and_keep(void *context, mesh_term record)
{
    if (result.records == 1)
        server_ask("DELETE FROM mesh_rows; DELETE FROM mesh_states");
    return keep_record(context, record);
}

static void a_reserved_post_or_a_saved_cast_needs_no_sent_record(void **state)
{
    (void)state;
    add("stateless", "a", "version: 1");
    add("saved_cast", "a",
        "number: 2251799813685249, stream: 6, to_capability: \"d\", to_module: \"N\", to_id: \"j\", payload: 5, "
        "init_arg: nil");
    add("reserved_post", "a",
        "number: 4503599627370497, to_capability: \"d\", to_module: \"N\", to_id: \"j\", crashes: 0, payload: 5, "
        "init_arg: nil, tag: 3, nonce: 4, returned: 0");
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_store_has_input();
}

static int open_store_and_keep(void *context, mesh_term record)
{
    store_close(open_store(), 1000);
    return keep_record(context, record);
}

/* Root can write to a read-only file, so the test checks directly that the export has changed nothing. */
static void an_export_does_not_write_to_a_backup(void **state)
{
    (void)state;
    struct stat before, after;
    char journal[sizeof where + 16];
    add("state", "a", "version: 1, state: 1");
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    struct store *store = open_store();
    snprintf(where, sizeof where, "%s", folder_path("50% of #1?.db"));
    snprintf(journal, sizeof journal, "%s.journal", where);
    assert_int_equal(store_copy(store, where, &why), MESH_OK);
    store_close(store, 1000);
    assert_int_equal(chmod(where, 0400), 0);
    assert_int_equal(stat(where, &before), 0);
    assert_store_has_input();
    assert_int_equal(stat(where, &after), 0);
    assert_memory_equal(&after.st_mtim, &before.st_mtim, sizeof after.st_mtim);
    assert_int_not_equal(access(journal, F_OK), 0);

    assert_int_equal(chmod(where, 0600), 0);
    const mesh_transfer_options options = {.size = sizeof options, .store = where};
    assert_int_equal(mesh_store_export(&options, open_store_and_keep, &output, &result, &why), MESH_ESYSTEM);
    assert_why("was opened by another program meanwhile");
}

/* The export takes several fetches, and goes through a connection pooler if there is one. */
static void an_export_of_a_database_is_one_moment(void **state)
{
    (void)state;
    char id[16];
    if (database_can_pool())
        snprintf(where, sizeof where, "%s", server_address(DATABASE_TRANSACTION_POOL));
    for (int i = 0; i < 600; i++) {
        snprintf(id, sizeof id, "%03d", i);
        add("state", id, "version: 1, state: 1");
        add_keys(id, 0, 1);
    }
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    const mesh_transfer_options options = {.size = sizeof options, .store = where};
    assert_int_equal(mesh_store_export(&options, delete_all_and_keep, &output, &result, &why), MESH_OK);
    assert_int_equal(output.terms.len, input.terms.len);
    assert_memory_equal(output.terms.data, input.terms.data, input.terms.len);
}

static void a_dry_run_refuses_an_invalid_address(void **state)
{
    (void)state;
    add("state", "a", "state: 1");
    assert_int_equal(import_with((mesh_transfer_options){.dry_run = true}), MESH_OK);
    snprintf(where, sizeof where, "%s&sslmod=require", server_address(DATABASE_DIRECT));
    assert_int_equal(import_with((mesh_transfer_options){.dry_run = true}), MESH_EINVAL);
    assert_non_null(strstr(why.text, "sslmod"));
}

static void a_failing_commit_ends_the_import(void **state)
{
    (void)state;
    store_close(open_store(), 0);
    server_ask("ALTER TABLE mesh_states ADD CONSTRAINT no_room CHECK(false)");
    add("state", "a", "state: 1");
    assert_int_equal(import_with((mesh_transfer_options){.assume_stopped = true, .timeout_ms = 50}), MESH_ESYSTEM);
    assert_int_equal(result.added, 0);
    assert_true(why.text[0] != '\0');
}

static void an_import_adds_the_schema_for_tables_if_its_role_may(void **state)
{
    (void)state;
    store_close(open_store(), 0);
    server_ask("DROP TABLE mesh_tables, mesh_table_rows, mesh_gaps, mesh_tags; CREATE ROLE clerk LOGIN;"
               "GRANT USAGE ON SCHEMA public TO clerk; GRANT ALL ON ALL TABLES IN SCHEMA public TO clerk");
    add_tagged(1, 0, 1);
    snprintf(where, sizeof where, "%s&user=clerk", server_address(DATABASE_DIRECT));
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_ESYSTEM);
    assert_why("the store cannot take tables or tags");
    snprintf(where, sizeof where, "%s", server_address(DATABASE_DIRECT));
    assert_int_equal(import_with((mesh_transfer_options){.dry_run = true}), MESH_OK);
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_store_has_input();
}

static int save_holders(void *added, const struct store_try *loaded)
{
    return quarantine_rows_save(loaded->store, loaded->save.expected, NULL, 0, added, loaded->until_ns);
}

static void add_holder(struct store *store, const char *capability)
{
    struct quarantine_holders added = {0};
    quarantine_holders_add(&added, 1, mesh_str(capability), false);
    assert_int_equal(system_rows_edit(store, save_holders, &added, UINT64_MAX), MESH_OK);
    free(added.at);
}

static void assert_a_node_may_run(const char *reason)
{
    struct store *store = open_store();
    assert_int_equal(serving_require_none(store, &why), MESH_ESTUCK);
    assert_why(reason);
    store_close(store, 0);
}

/* An open store without a holder row is what a starting node looks like. */
static void an_import_refuses_while_nodes_may_serve(void **state)
{
    (void)state;
    struct store *node = open_store_as_node();
    add("state", "a", "version: 1, state: 1");
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_ESTUCK);
    assert_why("nodes may serve the capability \"cap\"");
    assert_a_node_may_run("nodes may serve a capability");
    add_holder(node, "other");
    assert_a_node_may_run("nodes serve a capability");
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_OK);
    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_ESTUCK);
    add_holder(node, "cap");
    assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_ESTUCK);
    assert_why("nodes serve the capability \"cap\"");
    assert_int_equal(import_with((mesh_transfer_options){.assume_stopped = true}), MESH_OK);
    assert_store_has_input();
    assert_true(result.nodes_connected);

    begin(&input); /* The served capability is not the first of its batch. */
    assert_int_equal(mesh_build(&input.terms, "%{kind: \"stateless\", capability: \"new\", module: \"M\", id: \"a\"}"),
                     MESH_OK);
    add("state", "b", "state: 1");
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_ESTUCK);
    assert_why("nodes serve the capability \"cap\"");

    store_close(node, 1000); /* Like a killed node, the closed store leaves its holder rows behind. */
    const uint64_t until_ns = clock_now_ns() + UINT64_C(100000000000);
    while (import(MESH_EXISTING_OVERWRITE) != MESH_OK) /* Retries until the server has noticed the closed connection. */
        assert_true(clock_now_ns() < until_ns);
    if (database_can_pool()) {
        snprintf(where, sizeof where, "%s", server_address(DATABASE_TRANSACTION_POOL));
        assert_int_equal(import(MESH_EXISTING_OVERWRITE), MESH_ESTUCK);
        assert_why("or was killed while it did");
        assert_a_node_may_run("a pooler hides");
    }
}

static struct store *late_node;

static void start_late_node(void)
{
    late_node = open_store_as_node();
    add_holder(late_node, "cap");
}

/* The node starts between two saves of process b. */
static void a_node_that_starts_during_an_import_ends_it(void **state)
{
    (void)state;
    import_batch_rows = 4;
    add_three_processes(1, 0);
    input.act_at = 9;
    input.act = start_late_node;
    assert_int_equal(import(MESH_EXISTING_REFUSE), MESH_ESTUCK);
    assert_int_equal(result.added, 1);
    store_close(late_node, 0);
}

static void change_all_versions(void)
{
    server_ask("UPDATE mesh_states SET count=count+1");
}

static void a_save_by_another_program_ends_the_import(void **state)
{
    (void)state;
    import_batch_rows = 4;
    add_three_processes(1, 0);
    input.act_at = 9;
    input.act = change_all_versions;
    assert_int_equal(import_with((mesh_transfer_options){.assume_stopped = true}), MESH_ENOTSAVED);
    assert_why("has changed the process \"b\"");
    assert_int_equal(result.added, 1);
}

/* ---- Setup ---- */

static int reset(void)
{
    import_batch_rows = 32768;
    serving_attempts = 1;
    begin(&input);
    begin(&output);
    return 0;
}

static int use_file(void **state)
{
    const int failed = folder_make(state);
    snprintf(where, sizeof where, "%s", folder_path("store.db"));
    return failed || reset();
}

static int use_database(void **state)
{
    (void)state;
    server_ask("SET client_min_messages=warning; DROP SCHEMA public CASCADE; CREATE SCHEMA public");
    snprintf(where, sizeof where, "%s", server_address(DATABASE_DIRECT));
    return reset();
}

#define BOTH_ENGINES(setup, teardown)                                                                                  \
    cmocka_unit_test_setup_teardown(every_kind_of_row_comes_back_unchanged, setup, teardown),                          \
        cmocka_unit_test_setup_teardown(a_cron_reminder_gets_its_anchor_and_an_orphan_is_not_exported, setup,          \
                                        teardown),                                                                     \
        cmocka_unit_test_setup_teardown(names_select_processes, setup, teardown),                                      \
        cmocka_unit_test_setup_teardown(a_process_is_overwritten_only_on_request, setup, teardown),                    \
        cmocka_unit_test_setup_teardown(overwriting_keeps_a_higher_count_of_posts, setup, teardown),                   \
        cmocka_unit_test_setup_teardown(tables_and_tags_are_compared_and_replaced, setup, teardown),                   \
        cmocka_unit_test_setup_teardown(tables_and_tags_without_a_state_are_kept, setup, teardown),                    \
        cmocka_unit_test_setup_teardown(no_tag_finds_a_process_before_its_import_is_complete, setup, teardown),        \
        cmocka_unit_test_setup_teardown(an_interrupted_import_serves_no_half_process_and_resumes, setup, teardown)

int main(void)
{
    const struct CMUnitTest file_tests[] = {
        BOTH_ENGINES(use_file, folder_remove),
        cmocka_unit_test_setup_teardown(overwriting_may_delete_more_than_a_batch, use_file, folder_remove),
        cmocka_unit_test_setup_teardown(duplicate_and_misplaced_records_are_refused, use_file, folder_remove),
        cmocka_unit_test_setup_teardown(a_process_may_have_more_tags_than_its_last_save_holds, use_file, folder_remove),
        cmocka_unit_test_setup_teardown(tables_and_tags_that_no_handler_could_save_are_refused, use_file,
                                        folder_remove),
        cmocka_unit_test_setup_teardown(a_file_store_must_be_closed_and_is_not_created_needlessly, use_file,
                                        folder_remove),
        cmocka_unit_test_setup_teardown(a_higher_count_of_posts_or_another_due_time_is_a_difference, use_file,
                                        folder_remove),
        cmocka_unit_test_setup_teardown(an_export_does_not_write_to_a_backup, use_file, folder_remove),
        cmocka_unit_test_setup_teardown(a_reserved_post_or_a_saved_cast_needs_no_sent_record, use_file, folder_remove),
        cmocka_unit_test_setup_teardown(a_scan_sees_the_commits_in_the_journal, use_file, folder_remove),
    };
    const struct CMUnitTest database_tests[] = {
        BOTH_ENGINES(use_database, NULL),
        cmocka_unit_test_setup(small_processes_are_overwritten_whole, use_database),
        cmocka_unit_test_setup(a_dry_run_refuses_an_invalid_address, use_database),
        cmocka_unit_test_setup(a_failing_commit_ends_the_import, use_database),
        cmocka_unit_test_setup(an_import_adds_the_schema_for_tables_if_its_role_may, use_database),
        cmocka_unit_test_setup(a_save_by_another_program_ends_the_import, use_database),
        cmocka_unit_test_setup(a_node_that_starts_during_an_import_ends_it, use_database),
        cmocka_unit_test_setup(an_import_refuses_while_nodes_may_serve, use_database),
        cmocka_unit_test_setup(an_export_of_a_database_is_one_moment, use_database),
    };
    mesh_buf_init(&input.terms);
    mesh_buf_init(&output.terms);
    int failed = cmocka_run_group_tests(file_tests, NULL, NULL);
    if (server_start()) {
        failed += cmocka_run_group_tests(database_tests, NULL, NULL);
        server_remove();
    } else {
        puts("skipped: there is no PostgreSQL");
    }
    mesh_buf_fini(&input.terms);
    mesh_buf_fini(&output.terms);
    return failed;
}
