/* Tests of modules with field tables: callbacks, failures with their reasons, and versions in a rolling upgrade. */
#include "support/check.h"

#include <mesh_test.h>

#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

enum { IDS = 12 };

struct spot {
    int x, y;
};

struct user {
    int visits, limit, level;
    char *name;
    struct spot spot;
    double scores[2];
    size_t score_count;
    int64_t serial;
    double wide;
    float narrow;
    bool restored; /* This member is not saved. */
};

static const mesh_field old_spot_fields[] = {MESH_FIELD(struct spot, x), {0}};
static const mesh_field spot_fields[] = {MESH_FIELD(struct spot, x), MESH_FIELD(struct spot, y), {0}};

static const mesh_field first_fields[] = {MESH_FIELD(struct user, level),
                                          MESH_FIELD(struct user, name),
                                          MESH_DEFAULT(struct user, name, "anonymous"),
                                          MESH_STRUCT(struct user, spot, old_spot_fields),
                                          MESH_ARRAY(struct user, scores, score_count),
                                          {0}};

/* The second version renames `level`, adds `limit` and drops `scores`. */
static const mesh_field second_fields[] = {
    MESH_FIELD(struct user, visits), MESH_RENAMED("level"),
    MESH_FIELD(struct user, limit),  MESH_DEFAULT(struct user, limit, 30),
    MESH_FIELD(struct user, name),   MESH_STRUCT(struct user, spot, old_spot_fields),
    MESH_DROPPED("scores"),          {0}};

/* The third version adds a field to the nested struct. */
static const mesh_field third_fields[] = {MESH_FIELD(struct user, level),
                                          MESH_FIELD(struct user, name),
                                          MESH_STRUCT(struct user, spot, spot_fields),
                                          MESH_ARRAY(struct user, scores, score_count),
                                          {0}};

static int restore_error;
static char last_name[16];

static int user_init(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)state, (void)init_arg;
    return mesh_id(self).len > 8 ? MESH_EBADID : MESH_OK;
}

static int user_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    (void)self, (void)snapshot;
    ((struct user *)state)->restored = ((struct user *)state)->name != NULL;
    return restore_error;
}

static void user_terminate(mesh_process *self, void *state, mesh_term reason)
{
    const struct user *u = state;
    (void)self, (void)reason;
    snprintf(last_name, sizeof last_name, "%s", u->name != NULL ? u->name : "");
}

static int user_table_call(mesh_process *self, mesh_from from, mesh_term message)
{
    struct spot spot = {1, 2};
    mesh_result row;
    mesh_reason why;
    if (mesh_match(message, ":put") == MESH_OK)
        return mesh_replyf(from, "~i",
                           mesh_table_putf(self, "spots", (mesh_bytes){"a", 1}, "~m", mesh_struct(spot_fields, &spot)));
    spot = (struct spot){0, 0};
    assert_int_equal(mesh_table_get(self, "spots", mesh_str("a"), &row), MESH_OK);
    assert_int_equal(mesh_struct_read(row.value, mesh_struct(old_spot_fields, &spot), &why), MESH_ENOMATCH);
    assert_int_equal(mesh_match(row.value, "~m", mesh_struct(spot_fields, &spot)), MESH_OK);
    return mesh_replyf(from, "{~i, ~s}", spot.y, (const char *)why.text);
}

static const mesh_field narrow_fields[] = {MESH_FIELD(struct user, narrow), {0}};
static const mesh_field *row_fields;
static int narrowed_letters;

static bool narrows(mesh_term map)
{
    struct user u = {0};
    return mesh_match(map, "~m", mesh_struct(row_fields, &u)) == MESH_OK;
}

/* Saves a map in a row, a post and a reminder. Replies whether the map can be read from the message, from a get of the
 * row, and from a scan. */
static int user_narrow_call(mesh_process *self, mesh_from from, mesh_term map)
{
    const mesh_request other = {.capability = "c", .module = "User", .id = mesh_str("other")};
    mesh_result got;
    mesh_cursor cursor;
    mesh_row row;
    assert_int_equal(mesh_postf(self, &other, "~t", map), MESH_OK);
    assert_int_equal(mesh_remind(self, "r", mesh_now_ms(), 0, map), MESH_OK);
    assert_int_equal(mesh_table_put(self, "t", mesh_str("a"), map), MESH_OK);
    assert_int_equal(mesh_table_get(self, "t", mesh_str("a"), &got), MESH_OK);
    assert_int_equal(mesh_table_scan(self, "t", NULL, &cursor), MESH_OK);
    assert_int_equal(mesh_table_next(self, &cursor, &row), MESH_OK);
    return mesh_replyf(from, "{~o, ~o, ~o}", narrows(map), narrows(got.value), narrows(row.value));
}

static int user_letter(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    (void)mesh_match(message, "{:reminder, _, _, _, ~t}", &message);
    narrowed_letters += narrows(message);
    return MESH_OK;
}

static int user_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct user *u = state;
    if (mesh_match(message, "{:table, ~t}", &message) == MESH_OK)
        return user_table_call(self, from, message);
    if (mesh_match(message, "{:narrow, ~t}", &message) == MESH_OK)
        return user_narrow_call(self, from, message);
    if (mesh_match(message, ":serial") == MESH_OK)
        return mesh_replyf(from, "~i", u->serial);
    if (mesh_match(message, ":visit") == MESH_OK) /* Only the second version has a limit. */
        return mesh_replyf(from, "~i", u->limit > 0 ? ++u->visits : ++u->level);
    if (mesh_match(message, ":about") == MESH_OK)
        return mesh_replyf(from, "{~s, ~o}", u->name, u->restored);
    (void)mesh_match(message, "{:count, ~u}", &u->score_count);
    (void)mesh_match(message, "{:limit, ~i}", &u->limit);
    (void)mesh_match(message, "{~i, ~f}", &u->serial, &u->wide);
    return mesh_replyf(from, "~i", u->limit);
}

/* All versions share one struct, so each leaves some members unlisted. */
static const mesh_module user = {.size = sizeof user,
                                 .name = "User",
                                 .fields = first_fields,
                                 .init = user_init,
                                 .restore = user_restore,
                                 .terminate = user_terminate,
                                 .handle_call = user_call,
                                 .handle_cast = user_letter,
                                 .handle_info = user_letter,
                                 .on_purpose = "unlisted_member"};

static mesh_store *store;
static bool durable, has_restore;

static int begin(void **state)
{
    durable = *state != NULL;
    restore_error = MESH_OK;
    has_restore = true;
    row_fields = narrow_fields;
    narrowed_letters = 0;
    logged_clear();
    mesh_test_begin(1);
    store = mesh_test_store();
    return 0;
}

FIXTURE(begin, end_test_kit)

#define PLAIN RUN("", begin, end_test_kit, NULL)
#define DURABLE RUN(" (durable)", begin, end_test_kit, &durable)

static mesh_node *start(const char *name, const mesh_field *fields)
{
    mesh_module module = user;
    module.fields = fields;
    module.durable = durable;
    module.restore = has_restore ? user_restore : NULL;
    mesh_node *node = new_joined_node((mesh_node_options){.name = name, .store = store, .log = logged_sink});
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    /* Registering the same definition again is allowed. */
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    serve_shards(node, "c", 16);
    mesh_test_advance(3000);
    return node;
}

static mesh_node *restart(mesh_node *node, const mesh_field *fields)
{
    char name[MESH_NAME_SIZE];
    snprintf(name, sizeof name, "%s", mesh_node_name(node));
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    return start(name, fields);
}

#define expect(node, id, message, reply) assert_string_equal(mesh_test_call(node, "c", "User", id, message), reply)

static void expect_failure(mesh_node *node, const char *id, const char *message, int error, const char *reason)
{
    char text[200];
    mesh_result result;
    assert_int_equal(
        mesh_callf(node, &(mesh_request){.capability = "c", .module = "User", .id = mesh_str(id)}, &result, message),
        error);
    assert_string_equal(mesh_inspect_text(result.value, text, sizeof text), reason);
    mesh_result_release(&result);
}

static void expect_of_all(mesh_node *node, const char *message, int reply)
{
    char id[8], text[8];
    snprintf(text, sizeof text, "%d", reply);
    for (int i = 0; i < IDS; i++) {
        snprintf(id, sizeof id, "u%d", i);
        expect(node, id, message, text);
    }
}

TEST_RUNS(callbacks_run_around_the_fields, PLAIN, DURABLE)
{
    mesh_node *node = start("a@h", first_fields);
    expect(node, "u", ":about", "{\"anonymous\", false}");
    expect_failure(node, "a long id", ":about", MESH_EINIT, ":MESH_EBADID");
    last_name[0] = '\0';
    node = restart(node, first_fields);
    assert_string_equal(last_name, "anonymous");
    expect(node, "u", ":about", "{\"anonymous\", true}");
}

TEST_RUNS(a_rolling_upgrade_and_back_loses_nothing, PLAIN, DURABLE)
{
    static const mesh_field *const versions[] = {second_fields, first_fields, second_fields};
    mesh_node *nodes[] = {start("a@h", first_fields), start("b@h", first_fields)};
    int visits = 0;
    expect_of_all(nodes[0], ":visit", ++visits);
    for (size_t step = 0; step < 6; step++) {
        nodes[step % 2] = restart(nodes[step % 2], versions[step / 2]);
        expect_of_all(nodes[0], ":visit", ++visits);
        if (step == 1) {
            expect_of_all(nodes[0], ":limit", 30);
            expect_of_all(nodes[0], "{:limit, 5}", 5);
        }
        /* This version keeps the saved limit, although it has no such field. */
        if (step == 3)
            expect_of_all(nodes[0], ":limit", 0);
    }
    expect_of_all(nodes[1], ":limit", 5);
}

TEST_RUNS(a_refused_state_stays_intact, PLAIN, DURABLE)
{
    mesh_node *node = start("a@h", third_fields);
    expect(node, "u", ":visit", "1");
    node = restart(node, first_fields);
    expect_failure(node, "u", ":visit", MESH_EINIT, "{:restore, {:MESH_ENOMATCH, \"field spot: unknown field :y\"}}");
    assert_logged("WARN process failed to start *field spot: unknown field :y*");
    node = restart(node, third_fields);
    restore_error = MESH_ENOPROCESS;
    expect_failure(node, "u", ":visit", MESH_EINIT, "{:restore, :MESH_ENOPROCESS}");
    restore_error = MESH_OK;
    expect(node, "u", ":visit", "2");
}

TEST_RUNS(an_invalid_member_is_never_saved, PLAIN, DURABLE)
{
    mesh_node *node = start("a@h", first_fields);
    expect(node, "u", ":visit", "1");
    if (durable) {
        expect_failure(node, "u", "{:count, 99}", MESH_ECRASHED,
                       "{:snapshot, {:MESH_EINVAL, \"field scores: the count is 99, and the capacity 2\"}}");
    } else {
        expect(node, "u", "{:count, 99}", "0");
        assert_int_equal(mesh_passivate(node, "c", 0, NULL), MESH_OK);
        assert_logged("ERROR state has an invalid field *field scores: the count is 99*");
        expect(node, "u", "{:count, 0}", "0");
    }
    expect(node, "u", ":visit", "2");
}

static int fail_to_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context, (void)key, (void)out;
    return MESH_ESYSTEM;
}

static int fail_to_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    (void)context, (void)key, (void)epoch, (void)snapshot;
    return MESH_ESYSTEM;
}

TEST(a_failed_load_is_named)
{
    static mesh_store broken = {.size = sizeof broken, .save = fail_to_save, .load = fail_to_load};
    store = &broken;
    expect_failure(start("a@h", first_fields), "u", ":visit", MESH_EINIT, "{:load, :MESH_ESYSTEM}");
}

TEST(a_retyped_number_is_never_rounded)
{
    static const mesh_field before[] = {MESH_FIELD(struct user, serial), MESH_FIELD(struct user, wide), {0}};
    static const mesh_field after[] = {MESH_FIELD(struct user, scores[0]),
                                       MESH_RENAMED("serial"),
                                       MESH_FIELD(struct user, narrow),
                                       MESH_RENAMED("wide"),
                                       {0}};
    mesh_node *node = start("a@h", before);
    expect(node, "exact", "{9007199254740994, 0.5}", "0");
    expect(node, "integer", "{9007199254740993, 0.5}", "0");
    expect(node, "double", "{1, 0.1}", "0");
    node = restart(node, after);
    expect(node, "exact", ":limit", "0");
    expect_failure(node, "integer", ":limit", MESH_EINIT,
                   "{:restore, {:MESH_ENOMATCH, \"field scores[0]: the member would round <integer>\"}}");
    expect_failure(node, "double", ":limit", MESH_EINIT,
                   "{:restore, {:MESH_ENOMATCH, \"field narrow: the member would round <float>\"}}");
}

TEST_RUNS(messages_are_rounded_but_rows_are_not, DURABLE)
{
    mesh_node *node = start("a@h", first_fields);
    expect(node, "u", "{:narrow, %{narrow: 0.5}}", "{true, true, true}");
    expect(node, "v", "{:narrow, %{narrow: 0.1}}", "{true, false, false}");
    mesh_test_advance(3000);
    assert_int_equal(narrowed_letters, 4);
    expect(node, "w", "{:narrow, %{narrow: 1234567.89}}", "{true, false, false}");
    mesh_test_advance(3000);
    assert_int_equal(narrowed_letters, 6);
}

static int cents_from_euros(void *object, mesh_term value)
{
    double euros = 0;
    const int error = mesh_match(value, "~f", &euros);
    ((struct user *)object)->serial = (int64_t)(euros * 100);
    return error;
}

TEST_RUNS(a_conversion_that_would_compound_is_reported, DURABLE)
{
    static const mesh_field before[] = {MESH_FIELD(struct user, wide), {0}};
    static const mesh_field after[] = {
        MESH_FIELD(struct user, serial), MESH_RENAMED("wide"), MESH_CONVERT("wide", cents_from_euros), {0}};
    mesh_node *node = start("a@h", before);
    expect(node, "u", "{0, 2.0}", "0");
    has_restore = false;
    node = restart(node, after);
    expect_failure(node, "u", ":serial", MESH_EINIT,
                   "{:restore, {:MESH_ENOMATCH, \"field wide: MESH_CONVERT would convert its own result again\"}}");
    /* A restore callback might raise a version number, so the conversion now gets only a warning. */
    has_restore = true;
    node = restart(node, after);
    expect(node, "u", ":serial", "200");
    assert_int_equal(logged_count("WARN value would change *id=\"u\"*field wide: MESH_CONVERT*"), 1);
    row_fields = after;
    expect(node, "v", "{:narrow, %{wide: 2.0}}", "{true, true, true}");
    assert_int_equal(logged_count("WARN value would change *id=\"v\"*field wide: MESH_CONVERT*"), 2);
}

static int clamp_serial(void *object, mesh_term value)
{
    double serial = 0;
    const int error = mesh_match(value, "~f", &serial);
    ((struct user *)object)->serial = serial < 100 ? (int64_t)serial : 100;
    return serial < 0 ? MESH_ENOMATCH : error;
}

TEST(a_conversion_may_normalise_and_refuse)
{
    static const mesh_field fields[] = {MESH_FIELD(struct user, serial), MESH_CONVERT("serial", clamp_serial), {0}};
    has_restore = false;
    mesh_node *node = start("a@h", fields);
    expect(node, "u", "{500, 0.0}", "0");
    expect(node, "v", "{-1, 0.0}", "0");
    node = restart(node, fields);
    expect(node, "u", ":serial", "100");
    expect_failure(node, "v", ":serial", MESH_EINIT,
                   "{:restore, {:MESH_ENOMATCH, \"field serial: the conversion refused <integer>\"}}");
    assert_int_equal(logged_count("WARN value would change *"), 0);
}

TEST_RUNS(a_table_holds_structs, DURABLE)
{
    mesh_node *node = start("a@h", first_fields);
    expect(node, "u", "{:table, :put}", "0");
    expect(restart(node, first_fields), "u", "{:table, :get}", "{2, \"unknown field :y\"}");
}

static const mesh_field twice_fields[] = {
    MESH_FIELD(struct spot, x), MESH_FIELD(struct spot, y), MESH_RENAMED("x"), {0}};

TEST(registration_checks_the_table)
{
    mesh_node *node = start("a@h", first_fields);
    const mesh_module wrong[] = {{.size = sizeof user, .name = "A", .fields = twice_fields},
                                 {.size = sizeof user, .name = "A", .fields = spot_fields, .state_size = 4},
                                 {.size = sizeof user, .name = "A", .fields = spot_fields, .snapshot = snapshot_nil}};
    mesh_module other = user;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(mesh_register_module(node, &wrong[i]), MESH_EINVAL);
    other.fields = second_fields;
    assert_int_equal(mesh_register_module(node, &other), MESH_EEXISTS);
}
