/* Matches the parts of two schemas by name, and judges the parts that the new schema lacks: see schema.h. */
#include "base/schema/compare.h"
#include "base/term/items.h"

bool schema_identify(mesh_term part, struct schema_id *id)
{
    struct schema_part opened;
    if (!schema_part_open(&opened, part))
        return false;
    *id = opened.id;
    return true;
}

mesh_term schema_find(mesh_term schema, enum schema_kind kind, mesh_bytes name)
{
    struct schema_id id;
    mesh_term part;
    for (struct item_cursor at = items_of(schema); items_next(&at, &part);)
        if (schema_identify(part, &id) && id.kind == kind && bytes_equal(id.name, name))
            return part;
    return (mesh_term){0};
}

bool schema_knows_table(mesh_term parts, mesh_bytes name)
{
    struct schema_id id;
    mesh_term part;
    for (struct item_cursor at = items_of(parts); items_next(&at, &part);) {
        if (!schema_identify(part, &id) || id.kind != SCHEMA_TABLE)
            continue;
        const char *own = id.name.data;
        const size_t mark = id.name.len > 0 && own[0] == '\0';
        if (bytes_equal((mesh_bytes){own + mark, id.name.len - mark}, name))
            return true;
    }
    return false;
}

static bool schema_have_same_types(const struct schema_part *a, const struct schema_part *b)
{
    return a->version == b->version && mesh_term_equal(a->encoded_types, b->encoded_types);
}

/* Facts about the new schema, used to report a saved method or table that it lacks, and to suggest a fix. */
struct schema_survey {
    uint32_t flags;      /* the union of the flags of all parts of the new schema */
    mesh_reason owner;   /* the name of the module's class */
    mesh_reason heir;    /* the name of a new part with the missing part's types, or else of any new table */
    mesh_reason dropped; /* the arguments of the module's MESH_DROPPED_TABLES, each after a comma */
};

#define SCHEMA_PRINTED(bytes) (int)(bytes).len, (bytes).len > 0 ? (const char *)(bytes).data : ""

static bool schema_is_better_heir(const struct schema_part *part, const struct schema_part *gone, mesh_term saved,
                                  const mesh_reason *best)
{
    const bool is_first = best->text[0] == '\0', is_alike = schema_have_same_types(part, gone);
    if (part->id.kind == SCHEMA_TABLE)
        return (is_first || is_alike) && !schema_knows_table(saved, part->id.name);
    return is_first && is_alike && schema_find(saved, part->id.kind, part->id.name).len == 0;
}

static void schema_take_survey(const struct schema_part *gone, mesh_term saved, mesh_term next,
                               struct schema_survey *out)
{
    struct schema_part part;
    mesh_term item;
    mesh_bytes name;
    struct item_cursor at = items_of(next);
    *out = (struct schema_survey){.flags = next.len > 0 && at.left == 0 ? SCHEMA_IN_C | SCHEMA_OWN_HANDLERS : 0,
                                  .owner = {"CLASS"}};
    while (items_next(&at, &item) && schema_part_open(&part, item)) {
        out->flags |= part.flags;
        if (part.id.is_dropped)
            reason_write(&out->dropped, "%s, \"%.*s\"", out->dropped.text, SCHEMA_PRINTED(part.id.name));
        else if (part.id.kind == SCHEMA_STATE && !(part.flags & SCHEMA_OWN_RESTORE) &&
                 mesh_match(part.encoded_types, "[[_, ~b | _] | _]", &name) == MESH_OK)
            reason_write(&out->owner, "%.*s", SCHEMA_PRINTED(name));
        else if (part.id.kind == gone->id.kind && schema_is_better_heir(&part, gone, saved, &out->heir))
            reason_write(&out->heir, "%.*s", SCHEMA_PRINTED(part.id.name));
    }
}

static void schema_report_gone(struct comparison *c, mesh_term saved, mesh_term next)
{
    const struct schema_id *id = &c->saved.id;
    struct schema_survey found;
    schema_take_survey(&c->saved, saved, next, &found);
    const bool is_table = id->kind == SCHEMA_TABLE, has_heir = found.heir.text[0] != '\0';
    if (id->kind == SCHEMA_STATE || found.flags & (is_table ? SCHEMA_IN_C : SCHEMA_OWN_HANDLERS)) {
        compare_report(c, SCHEMA_UNCHECKED, NULL,
                       "the new build does not describe it, so only its own code can read it");
        return;
    }
    if (is_table)
        reason_write(&c->remedy,
                     "keep a table of that name in MESH_TABLES, or write `MESH_DROPPED_TABLES(%s%s, \"%.*s\");`",
                     found.owner.text, found.dropped.text, SCHEMA_PRINTED(id->name));
    else if (has_heir && !(found.flags & SCHEMA_IN_C))
        reason_write(&c->remedy, "write `MESH_SAVED_AS(%s, %s, %.*s);`", found.owner.text, found.heir.text,
                     SCHEMA_PRINTED(id->name));
    else
        reason_write(&c->remedy, "keep the method until they are delivered");
    c->is_rename = is_table && has_heir;
    compare_report(c, is_table ? SCHEMA_ORPHANS : SCHEMA_UNREADABLE, NULL, "%.*s is gone%s%s%s, so its saved %s",
                   SCHEMA_PRINTED(id->name), has_heir ? " and " : "", found.heir.text, has_heir ? " is new" : "",
                   is_table ? "rows are no longer read" : "posts and reminders are refused");
}

/* Compares the saved part c->saved with the new schema's part of the same name, `counterpart`, which is empty if there
 * is none. saved and next are the two whole schemas, or empty. */
static void schema_judge(struct comparison *c, mesh_term counterpart, mesh_term saved, mesh_term next)
{
    const bool exists = schema_part_open(&c->next, counterpart);
    if (c->saved.id.is_dropped || c->next.id.is_dropped)
        return;
    if (exists)
        compare_walk(c);
    else if (c->saved.id.is_listed)
        schema_report_gone(c, saved, next);
}

enum schema_verdict schema_compare_parts(mesh_term saved, mesh_term next, schema_report_fn *report, void *context)
{
    struct comparison c = {.report = report, .context = context};
    if (schema_part_open(&c.saved, saved))
        schema_judge(&c, next, (mesh_term){0}, (mesh_term){0});
    hash_table_fini(&c.reported, compare_free_node);
    return c.worst;
}

/* Compares a saved part with `next` without a report. Returns false if they are not two versions of one part. */
static bool schema_walk(struct comparison *c, mesh_term saved, mesh_term next)
{
    *c = (struct comparison){0};
    if (!schema_part_open(&c->saved, saved) || !schema_part_open(&c->next, next) ||
        c->saved.id.kind != c->next.id.kind || !bytes_equal(c->saved.id.name, c->next.id.name))
        return false;
    if (!schema_have_same_types(&c->saved, &c->next))
        compare_walk(c);
    return true;
}

/* Whether the part `next` has a field that is new to each of its versions in the list `saved`. Not inlined, so that its
 * struct comparison is not on the stack while the caller runs its own. */
__attribute__((noinline)) static bool schema_is_unrecorded(mesh_term saved, mesh_term next)
{
    struct comparison c;
    mesh_term part;
    for (struct item_cursor at = items_of(saved); items_next(&at, &part);)
        if (schema_walk(&c, part, next) && !c.adds_field)
            return false;
    return true;
}

static enum schema_verdict schema_judge_all(struct comparison *c, mesh_term saved, mesh_term next)
{
    mesh_term part, previous = {0};
    for (struct item_cursor at = items_of(saved); items_next(&at, &part);) {
        if (!schema_part_open(&c->saved, part))
            continue;
        const mesh_term counterpart = schema_find(next, c->saved.id.kind, c->saved.id.name);
        if (counterpart.len > 0 && counterpart.data != previous.data) {
            c->is_unrecorded = schema_is_unrecorded(saved, counterpart);
            previous = counterpart;
        }
        schema_judge(c, counterpart, saved, next);
    }
    hash_table_fini(&c->reported, compare_free_node);
    return c->worst;
}

enum schema_verdict schema_compare(mesh_term saved, mesh_term next, schema_report_fn *report, void *context)
{
    return schema_judge_all(&(struct comparison){.report = report, .context = context}, saved, next);
}

enum schema_verdict schema_compare_strictly(mesh_term saved, mesh_term next, schema_report_fn *report, void *context)
{
    return schema_judge_all(&(struct comparison){.report = report, .context = context, .is_strict = true}, saved, next);
}

enum schema_verdict schema_advise(mesh_term schema, schema_report_fn *report, void *context)
{
    return schema_judge_all(&(struct comparison){.report = report, .context = context, .advises = true}, schema,
                            schema);
}

bool schema_subsumes(mesh_term next, mesh_term saved)
{
    struct comparison c;
    return schema_walk(&c, saved, next) && (!c.saved.id.is_listed || c.next.id.is_listed) && !c.loses_facts;
}

const char *schema_path(const struct schema_id *id, char *text, size_t size)
{
    static const char *const roots[] = {"state", "methods.", "tables."};
    (void)snprintf(text, size, "%s%.*s", roots[id->kind], SCHEMA_PRINTED(id->name));
    return text;
}

const char *schema_verdict_name(enum schema_verdict verdict)
{
    static const char *const names[] = {"safe",         "advice",     "unchecked", "one-way",
                                        "orphans data", "unreadable", "misreads"};
    return names[verdict];
}

const char *schema_format(const char *module, const struct schema_difference *difference, char *text, size_t size)
{
    (void)snprintf(text, size, "%s: %s %s: %s%s%s", schema_verdict_name(difference->verdict), module, difference->path,
                   difference->effect, difference->remedy[0] != '\0' ? "; " : "", difference->remedy);
    return text;
}
