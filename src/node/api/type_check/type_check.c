/* mesh_check_types: collects the saved parts from an earlier build or from one scan of a store, compares them with the
 * new build's, and adds the tallies of the trial (trial.h). Runs on the caller's thread. */
#include <mesh/check.h>

#include <inttypes.h>
#include <stdlib.h>

#include "actor/durable/delivery/fetch_record.h"
#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/delivery/letters.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schema_rows.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/reason.h"
#include "node/api/type_check/trial.h"
#include "store/engine.h"
#include "store/scan.h"

enum { TYPE_CHECK_CLOSE_MS = 5000 };

#define TYPE_CHECK_REMOVED "if another file has the module, name this file's modules with --module"

static const struct {
    enum schema_verdict verdict;
    const char *effect, *remedy;
} type_check_outcomes[TRIAL_OUTCOMES] = {
    [TRIAL_READ] = {SCHEMA_SAFE, "decoded", ""},
    [TRIAL_DROPPED] = {SCHEMA_SAFE, "dropped on purpose", ""},
    [TRIAL_NO_DECODER] = {SCHEMA_UNCHECKED, "not tried, because the build declares no type for this data", ""},
    [TRIAL_SKIPPED] = {SCHEMA_UNCHECKED, "not tried, because the decoder has crashed or hung", ""},
    [TRIAL_UNLISTED] = {SCHEMA_ORPHANS, "not tried, and out of reach unless a handler opens the table by its name",
                        "list the table in MESH_TABLES or MESH_DROPPED_TABLES"},
    [TRIAL_NO_MODULE] = {SCHEMA_ORPHANS, "the module is gone, or saves nothing", TYPE_CHECK_REMOVED},
    [TRIAL_UNKNOWN_FIELD] = {SCHEMA_ORPHANS, "no member reads the field ",
                             "write MESH_SAVED_AS or MESH_DROPPED_FIELDS for it (in C, MESH_RENAMED or MESH_DROPPED)"},
    [TRIAL_UNSTABLE] = {SCHEMA_UNREADABLE, "after the next save, ", ""},
    [TRIAL_REFUSED] = {SCHEMA_UNREADABLE, "", "keep the old type, or convert the data"},
    [TRIAL_CRASHED] = {SCHEMA_UNREADABLE, "the decoder does not return: ", "fix the codec or the conversion"},
};

struct type_check {
    const mesh_check_options *options;
    mesh_reason *why;
    struct trial next, old;
    struct item_list records, retire; /* lists of {Module, Part, nil} and {Module, Part, Successor}, as binaries */
    struct item_list differences, data, accepted;
    uint64_t processes, rows;
    char module[MESH_NAME_SIZE];        /* the module that is being reported */
    char (*ignored_in)[MESH_NAME_SIZE]; /* for each of options->ignore, the module in which it has matched, or "" */
    size_t ignore_count;
    bool fails, misreads;
};

struct type_check_module {
    mesh_bytes name;
    bool saves, hides_tables;
    mesh_term schema;
};

static bool type_check_next_module(struct item_cursor *at, struct type_check_module *m)
{
    mesh_term item;
    return items_next(at, &item) &&
           mesh_match(item, "{~b, ~o, ~o, ~t}", &m->name, &m->saves, &m->hides_tables, &m->schema) == MESH_OK;
}

/* Finds a module in a build. Returns zeros if the build lacks it. */
static struct type_check_module type_check_find(const struct trial *build, mesh_bytes name)
{
    struct type_check_module m;
    for (struct item_cursor at = items_of(build->modules); type_check_next_module(&at, &m);)
        if (bytes_equal(m.name, name))
            return m;
    return (struct type_check_module){0};
}

static bool type_check_selects(const struct type_check *c, mesh_bytes module)
{
    const char *const *name = c->options->modules;
    while (name != NULL && *name != NULL && !bytes_equal(mesh_str(*name), module))
        name++;
    return name == c->options->modules || *name != NULL;
}

/* Returns the PATH of "MODULE PATH" for this module, and any other text as it is. */
static const char *type_check_strip_module(const char *given, mesh_bytes module)
{
    const size_t len = module.len;
    return strlen(given) > len && memcmp(given, module.data, len) == 0 && given[len] == ' ' ? given + len + 1 : given;
}

/* ---- The store ---- */

/* Sets *v to the message of a post or a reminder, also of one that waits for its predecessor or was given up. */
static bool type_check_read_message(const struct store_row *row, struct trial_value *v)
{
    mesh_term term = {.data = row->value.data, .len = row->value.len};
    struct posts_view post;
    struct letter_dead dead;
    int rc = MESH_ENOMATCH;
    if (row->part == STORE_POST && !posts_is_seal_number(posts_number_of(row->name)) &&
        (rc = posts_read(row, &post)) == MESH_OK) {
        v->module = post.module;
        term = post.payload;
    } else if (rows_is_reminder(row)) {
        rc = mesh_match(term, "{_, ~t}", &term);
    } else if (row->part == STORE_ATTEMPT) {
        rc = mesh_match(term, "{_, _, _, ~t}", &term);
    } else if (row->part == STORE_DEAD_LETTER && letter_decode_dead(row->value, &dead) == MESH_OK) {
        rc = mesh_match(dead.info, "{:reminder, _, _, _, ~t}", &term);
        rc = rc ? mesh_match(dead.info, "{:fetched, _, _, ~t}", &term) : rc;
        rc = rc ? mesh_match(dead.info, "{:cast, {_, ~b, _}, ~t, _}", &v->module, &term) : rc;
        rc = rc ? mesh_match(dead.info, "{:returned, _, {_, ~b, _}, ~t}", &v->module, &term) : rc;
    }
    v->part = (struct schema_id){.kind = SCHEMA_METHOD, .name = mesh_str("*")};
    v->bytes = (mesh_bytes){term.data, term.len};
    if (rc == MESH_OK)
        (void)letters_read_method(term, &v->part.name);
    return rc == MESH_OK;
}

/* Tries a fetch's messages. The event message is wrapped in a tuple, since it has nil in the event's place, which no
 * codec reads. */
static int type_check_try_fetch(struct type_check *c, const struct fetch_record *f, struct trial_value v)
{
    LOCAL_BUF(event);
    v.part.kind = SCHEMA_METHOD;
    int rc = mesh_build(&event, "{:fetch_event, nil, nil, ~t}", f->event_message);
    for (int i = 0; i < FETCH_MESSAGE_COUNT && rc == MESH_OK; i++) {
        const mesh_term message = FETCH_MESSAGES(f)[i];
        v.bytes = i == 2 ? mesh_buf_bytes(&event) : (mesh_bytes){message.data, message.len};
        if (message.len > 0 && mesh_match(message, "nil") != MESH_OK && letters_read_method(message, &v.part.name))
            rc = trial_add(&c->next, &v, c->why);
    }
    return rc;
}

static int type_check_on_row(void *context, const struct store_scanned *found)
{
    struct type_check *c = context;
    const struct store_row *row = &found->row;
    struct trial_value v = {.module = found->of.module, .id = found->of.id, .bytes = row->value};
    if (bytes_equal(found->of.capability, schema_rows_id("").capability)) {
        if (row->part == STORE_SCHEMA && type_check_selects(c, found->of.id))
            ITEMS_ADD(&c->records, "{~b, ~b, nil}", found->of.id, row->value);
        return c->records.rc;
    }
    v.number = ++c->rows;
    c->processes += store_is_state(row);
    if (c->options->progress != NULL)
        c->options->progress(c->options->context, c->processes, c->rows);
    struct fetch_record f;
    if (row->part == STORE_FETCH && type_check_selects(c, v.module) && fetch_record_decode(row->value, &f) == MESH_OK)
        return type_check_try_fetch(c, &f, v);
    const char *end = row->part == STORE_TABLE_ROW ? memchr(row->name.data, '\0', row->name.len) : NULL;
    if (end != NULL) {
        v.part = (struct schema_id){.kind = SCHEMA_TABLE, .name = mesh_str(row->name.data)};
        v.key = (mesh_bytes){end + 1, row->name.len - v.part.name.len - 1};
    } else if (row->value.len == 0 || (!store_is_state(row) && !type_check_read_message(row, &v))) {
        return MESH_OK;
    }
    return type_check_selects(c, v.module) ? trial_add(&c->next, &v, c->why) : MESH_OK;
}

static int type_check_scan(struct type_check *c)
{
    struct store *store;
    int rc = store_open_unchanged(c->options->store, &store, c->why);
    if (rc != MESH_OK)
        return rc;
    c->why->text[0] = '\0';
    rc = store_scan(store, &(struct store_scan_query){0}, type_check_on_row, c, c->why);
    store_close(store, TYPE_CHECK_CLOSE_MS);
    return rc ? rc : trial_flush(&c->next, c->why);
}

struct type_check_record {
    mesh_bytes module;
    mesh_term part;
    struct schema_id id;
    char path[TRIAL_PATH_SIZE]; /* empty if the part is damaged, or from a later release */
};

static struct item_cursor type_check_records_of(const struct item_list *records)
{
    return (struct item_cursor){mesh_reader_of(mesh_buf_term(&records->all)), records->count, records->rc};
}

static bool type_check_next_record(struct item_cursor *at, struct type_check_record *r)
{
    mesh_bytes part;
    if (!items_next(at, &r->part) || mesh_match(r->part, "{~b, ~b, _}", &r->module, &part) != MESH_OK)
        return false;
    r->part = (mesh_term){.data = part.data, .len = part.len};
    r->path[0] = '\0';
    if (mesh_term_check(part.data, part.len, NULL, NULL) == MESH_OK && schema_identify(r->part, &r->id))
        schema_path(&r->id, r->path, sizeof r->path);
    return true;
}

/* Whether the list has a record with this module and path. A NULL path matches any. */
static bool type_check_lists(const struct item_list *records, const char *module, const char *path)
{
    struct type_check_record r;
    for (struct item_cursor at = type_check_records_of(records); type_check_next_record(&at, &r);)
        if (bytes_equal(r.module, mesh_str(module)) && (path == NULL || strcmp(r.path, path) == 0))
            return true;
    return false;
}

/* Returns a tally that may count data of a record, with an outcome of at least `from`; or NULL. */
static const struct trial_tally *type_check_data_of(const struct type_check *c, const struct type_check_record *r,
                                                    enum trial_outcome from)
{
    for (size_t i = 0; i < c->next.shared->tally_count; i++) {
        const struct trial_tally *y = &c->next.shared->tallies[i];
        if (y->outcome >= from &&
            (i >= TRIAL_TALLIES || (bytes_equal(mesh_str(y->module), r->module) && strcmp(y->path, r->path) == 0)))
            return y;
    }
    return NULL;
}

/* ---- Accepting ---- */

/* Clears the path that `context` points to if the difference has that path. */
static void type_check_match_path(void *context, const struct schema_difference *difference)
{
    const char **path = context;
    if (*path != NULL && strcmp(*path, difference->path) == 0)
        *path = NULL;
}

/* Returns the new build's counterpart of a record, or an empty term. */
static mesh_term type_check_successor(const struct type_check *c, const struct type_check_record *r)
{
    const mesh_term next = schema_find(type_check_find(&c->next, r->module).schema, r->id.kind, r->id.name);
    struct schema_id id;
    return schema_identify(next, &id) && !id.is_dropped ? next : (mesh_term){0};
}

static void type_check_note_doubt(void *doubts, const struct schema_difference *d)
{
    *(bool *)doubts |= d->verdict == SCHEMA_MISREADS || d->verdict == SCHEMA_UNCHECKED;
}

/* Returns a tally of data that still needs the records of a part, or NULL. Data that decodes may have been misread or
 * converted, and then only its absence shows that it has been migrated. */
static const struct trial_tally *type_check_obstacle(const struct type_check *c, const struct type_check_record *of)
{
    struct type_check_record r;
    bool doubts = false;
    for (struct item_cursor at = type_check_records_of(&c->records); type_check_next_record(&at, &r);)
        if (bytes_equal(r.module, of->module) && strcmp(r.path, of->path) == 0)
            schema_compare_parts(r.part, type_check_successor(c, of), type_check_note_doubt, &doubts);
    return type_check_data_of(c, of, doubts ? TRIAL_READ : TRIAL_DROPPED);
}

static int type_check_accept(struct type_check *c, const char *given)
{
    struct type_check_record r, chosen = {.path = ""};
    for (struct item_cursor at = type_check_records_of(&c->records); type_check_next_record(&at, &r);) {
        const char *path = type_check_strip_module(given, r.module);
        if (r.path[0] == '\0')
            continue;
        schema_compare_parts(r.part, type_check_successor(c, &r), type_check_match_path, &path);
        if (path != NULL && strcmp(path, r.path) != 0)
            continue;
        if (chosen.path[0] != '\0' && !bytes_equal(chosen.module, r.module))
            return reason_set(c->why, MESH_EINVAL, "several modules have %s: name one with --module", given);
        chosen = r;
    }
    if (chosen.path[0] == '\0')
        return reason_set(c->why, MESH_EINVAL, "no record matches %s, so there is nothing to retire", given);
    const struct trial_tally *left = type_check_obstacle(c, &chosen);
    const mesh_term next = type_check_successor(c, &chosen);
    if (left != NULL && !c->options->force)
        return reason_set(c->why, MESH_EEXISTS,
                          "%s %s still has data (count %" PRIu64 ") that could be misread without its record: migrate "
                          "or delete it, or add --force if you know that it has the new types",
                          left->module, left->path, left->count);
    ITEMS_ADD(&c->retire, "{~b, ~b, ~b}", chosen.module, ((mesh_bytes){chosen.part.data, chosen.part.len}),
              ((mesh_bytes){next.data, next.len}));
    ITEMS_ADD(&c->accepted, "%{module: ~b, path: ~s}", chosen.module, chosen.path);
    return MESH_OK;
}

/* ---- The report ---- */

/* Avoids mesh_str: it tests for NULL, after which gcc 14 and clang-tidy warn that the array may be NULL. */
static mesh_bytes type_check_module_name(const struct type_check *c)
{
    return (mesh_bytes){c->module, strlen(c->module)};
}

static void type_check_add(struct type_check *c, const struct schema_difference *d, bool is_ignored)
{
    char text[SCHEMA_TEXT_BYTES];
    c->fails |= d->verdict >= SCHEMA_ORPHANS && !is_ignored;
    c->misreads |= d->verdict == SCHEMA_MISREADS;
    ITEMS_ADD(&c->differences, "%{verdict: ~s, module: ~s, path: ~s, effect: ~s, remedy: ~s, text: ~s, ignored: ~o}",
              schema_verdict_name(d->verdict), c->module, d->path, d->effect, d->remedy,
              schema_format(c->module, d, text, sizeof text), is_ignored);
}

/* Adds a difference, which the options may excuse. */
static void type_check_report(void *context, const struct schema_difference *d)
{
    struct type_check *c = context;
    struct schema_difference shown = *d;
    bool is_ignored = false;
    for (size_t i = 0; i < c->ignore_count && d->verdict >= SCHEMA_ORPHANS; i++) {
        if (strcmp(type_check_strip_module(c->options->ignore[i], type_check_module_name(c)), d->path) != 0)
            continue;
        if (c->ignored_in[i][0] != '\0' && strcmp(c->ignored_in[i], c->module) != 0)
            c->differences.rc =
                reason_set(c->why, MESH_EINVAL, "several modules differ at %s: name one, as in --ignore '%s %s'",
                           d->path, c->module, d->path);
        memcpy(c->ignored_in[i], c->module, sizeof c->module);
        shown.remedy = "";
        is_ignored = true;
    }
    type_check_add(c, &shown, is_ignored);
}

static void type_check_note(struct type_check *c, enum schema_verdict verdict, const char *path, const char *effect,
                            const char *remedy)
{
    type_check_report(c, &(struct schema_difference){verdict, .path = path, .effect = effect, .remedy = remedy});
}

static void type_check_report_tally(struct type_check *c, const struct trial_tally *y)
{
    const bool is_unknown = y->outcome == TRIAL_UNLISTED && type_check_lists(&c->records, y->module, NULL);
    const enum schema_verdict verdict = is_unknown ? SCHEMA_UNCHECKED : type_check_outcomes[y->outcome].verdict;
    /* If the part has a record, its difference already states the remedy. */
    const bool is_recorded = type_check_lists(&c->records, y->module, y->path);
    char effect[SCHEMA_TEXT_BYTES], ids[256];
    mesh_reason reason;
    mesh_term list = {0};
    LOCAL_ITEMS(examples);
    for (size_t i = 0; i < TRIAL_EXAMPLES && y->examples[i].len > 0; i++)
        ITEMS_ADD(&examples, "~b", y->examples[i]);
    (void)items_list(&examples, &list); /* after an error the term is empty, which fails below */
    reason_write(&reason, "%s%s", type_check_outcomes[y->outcome].effect, y->detail.text);
    ITEMS_ADD(&c->data, "%{verdict: ~s, module: ~s, path: ~s, count: ~u, examples: ~t, reason: ~s}",
              schema_verdict_name(verdict), y->module, y->path, y->count, list, reason.text);
    memcpy(c->module, y->module, sizeof c->module);
    snprintf(effect, sizeof effect, "%" PRIu64 " saved %s %s: %s", y->count,
             y->count == 1 ? "value, of the id" : "values, of ids such as", mesh_inspect_text(list, ids, sizeof ids),
             reason.text);
    const char *remedy = y->outcome == TRIAL_REFUSED && is_recorded ? "" : type_check_outcomes[y->outcome].remedy;
    if (verdict != SCHEMA_SAFE) /* no option excuses saved values that have failed */
        type_check_add(c, &(struct schema_difference){verdict, .path = y->path, .effect = effect, .remedy = remedy},
                       false);
    else if (y->outcome == TRIAL_READ && !is_recorded)
        type_check_note(c, SCHEMA_UNCHECKED, y->path, "the store has no record of its types, so a misread may not show",
                        "also compare with a build of the source that wrote it");
}

/* Reports a difference with a remedy adapted to the trial. An unchecked one gets none, since the trial has run. */
static void type_check_report_recorded(void *context, const struct schema_difference *d)
{
    struct type_check *c = context;
    struct type_check_record r = {type_check_module_name(c), .id = d->part};
    char remedy[SCHEMA_TEXT_BYTES];
    snprintf(remedy, sizeof remedy, "%s; the saved data also allows `--accept %s`", d->remedy,
             schema_path(&r.id, r.path, sizeof r.path));
    const bool can_accept = d->verdict >= SCHEMA_ORPHANS && type_check_obstacle(c, &r) == NULL;
    type_check_note(c, d->verdict, d->path, d->effect,
                    can_accept                       ? remedy
                    : d->verdict == SCHEMA_UNCHECKED ? ""
                                                     : d->remedy);
}

/* Compares a module with its records. A method's record matters only while a saved message names the method. */
static void type_check_compare_records(struct type_check *c, const struct type_check_module *m)
{
    struct type_check_record r;
    mesh_term list;
    LOCAL_ITEMS(parts);
    for (struct item_cursor at = type_check_records_of(&c->records); type_check_next_record(&at, &r);) {
        if (!bytes_equal(r.module, m->name) || type_check_lists(&c->retire, c->module, r.path))
            continue;
        if (r.path[0] == '\0')
            type_check_note(c, SCHEMA_UNCHECKED, "*", "a record is damaged, or from a later release", "");
        else if (r.id.kind != SCHEMA_METHOD || type_check_data_of(c, &r, TRIAL_READ) != NULL)
            ITEMS_ADD(&parts, "~t", r.part);
    }
    if (items_list(&parts, &list) == MESH_OK)
        (c->options->strict ? schema_compare_strictly : schema_compare)(list, m->schema, type_check_report_recorded, c);
    else
        c->differences.rc = MESH_ENOMEM;
}

/* Without an earlier build, a module is compared with itself, which reports the types that cannot be judged. */
static void type_check_compare_builds(struct type_check *c, const struct type_check_module *old)
{
    const struct type_check_module next = type_check_find(&c->next, old->name);
    if (next.name.len == 0 || (old->saves && !next.saves)) {
        type_check_note(c, old->saves ? SCHEMA_ORPHANS : SCHEMA_ADVICE, "state",
                        type_check_outcomes[TRIAL_NO_MODULE].effect, TYPE_CHECK_REMOVED);
    } else if (old->saves) {
        (c->options->strict ? schema_compare_strictly : schema_compare)(old->schema, next.schema, type_check_report, c);
        if (schema_find(old->schema, SCHEMA_STATE, mesh_str("")).len == 0)
            type_check_note(c, SCHEMA_UNCHECKED, "state", "its writer declares no types", "");
        if (old->hides_tables)
            type_check_note(c, SCHEMA_UNCHECKED, "tables", "their writer declares none",
                            "in C++, list any tables in MESH_TABLES");
    }
}

static int type_check_run(struct type_check *c)
{
    const mesh_check_options *o = c->options;
    const struct trial *old = o->old_file != NULL ? &c->old : &c->next;
    struct type_check_module m;
    int rc = trial_open(&c->next, o->file, c->why);
    rc = rc || o->old_file == NULL ? rc : trial_open(&c->old, o->old_file, c->why);
    for (const char *const *name = o->modules; rc == MESH_OK && name != NULL && *name != NULL; name++)
        if (type_check_find(&c->next, mesh_str(*name)).name.len == 0)
            rc = reason_set(c->why, MESH_EINVAL, "%s has no module %s", o->file, *name);
    rc = rc || o->store == NULL ? rc : type_check_scan(c);
    for (const char *const *path = o->accept; rc == MESH_OK && path != NULL && *path != NULL; path++)
        rc = type_check_accept(c, *path);
    if (rc != MESH_OK)
        return rc;
    for (struct item_cursor at = items_of(old->modules); type_check_next_module(&at, &m);) {
        snprintf(c->module, sizeof c->module, "%.*s", (int)m.name.len, (const char *)m.name.data);
        if (type_check_selects(c, m.name))
            (o->store != NULL ? type_check_compare_records : type_check_compare_builds)(c, &m);
    }
    for (size_t i = 0; i < c->next.shared->tally_count; i++)
        type_check_report_tally(c, &c->next.shared->tallies[i]);
    for (struct item_cursor at = items_of(c->next.modules); type_check_next_module(&at, &m);) {
        snprintf(c->module, sizeof c->module, "%.*s", (int)m.name.len, (const char *)m.name.data);
        /* After a misread, advice would pin the wrong tags. */
        if (m.saves && type_check_selects(c, m.name) && !c->misreads)
            schema_advise(m.schema, type_check_report, c);
    }
    snprintf(c->module, sizeof c->module, "*");
    for (size_t i = 0; i < c->ignore_count; i++)
        if (c->ignored_in[i][0] == '\0')
            type_check_note(c, SCHEMA_ADVICE, o->ignore[i], "no failing difference of types has this path",
                            "remove its --ignore, which would hide a later one");
    return MESH_OK;
}

int mesh_check_types(const mesh_check_options *options, mesh_buf *report, mesh_reason *why)
{
    if (options != NULL && options->size != sizeof *options)
        return reason_set(why, MESH_EINVAL, REASON_WRONG_SIZE(mesh_check_options));
    if (options == NULL || options->file == NULL || report == NULL ||
        (options->old_file != NULL && options->store != NULL))
        return reason_set(why, MESH_EINVAL, "%s", mesh_strerror(MESH_EINVAL));
    struct type_check c = {.options = options, .why = &(mesh_reason){""}};
    while (options->ignore != NULL && options->ignore[c.ignore_count] != NULL)
        c.ignore_count++;
    c.ignored_in = must_calloc(c.ignore_count + 1, sizeof *c.ignored_in);
    struct item_list *const lists[] = {&c.differences, &c.data, &c.accepted, &c.retire, &c.records, NULL};
    mesh_term terms[5] = {{0}};
    for (size_t i = 0; lists[i] != NULL; i++)
        items_init(lists[i]);
    int rc = type_check_run(&c);
    for (size_t i = 0; lists[i] != NULL && rc == MESH_OK; i++)
        rc = items_list(lists[i], &terms[i]);
    if (rc == MESH_OK)
        rc = mesh_build(report, "%{ok: ~o, differences: ~t, data: ~t, accepted: ~t, retire: ~t}", (bool)!c.fails,
                        terms[0], terms[1], terms[2], terms[3]);
    for (size_t i = 0; lists[i] != NULL; i++)
        items_fini(lists[i]);
    free(c.ignored_in);
    trial_close(&c.next);
    trial_close(&c.old);
    return reason_set(why, rc, "%s", rc == MESH_OK ? "" : c.why->text[0] != '\0' ? c.why->text : mesh_strerror(rc));
}
