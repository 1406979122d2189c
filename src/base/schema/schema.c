/* Pairs the parts of two schemas, and judges those that are gone: see schema.h. */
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

/* Reports that the schema `next` lacks the part c->saved of the list `saved`. A new part of the same types may be it.
 */
static void schema_report_gone(struct comparison *c, mesh_term saved, mesh_term next)
{
    const struct schema_id *id = &c->saved.id;
    const int len = (int)id->name.len;
    const char *name = id->name.data;
    mesh_reason heir = {""};
    struct schema_part part;
    mesh_term item;
    struct item_cursor at = items_of(next);
    uint32_t flags = next.len > 0 && at.left == 0 ? SCHEMA_IN_C | SCHEMA_OWN_HANDLERS : 0;
    while (items_next(&at, &item) && schema_part_open(&part, item)) {
        flags |= part.flags;
        if (part.id.kind == id->kind && mesh_term_equal(part.encoded_types, c->saved.encoded_types) &&
            heir.text[0] == '\0' && schema_find(saved, id->kind, part.id.name).len == 0)
            reason_write(&heir, "%.*s", (int)part.id.name.len, (const char *)part.id.name.data);
    }
    const bool is_table = id->kind == SCHEMA_TABLE, has_heir = heir.text[0] != '\0';
    if (id->kind == SCHEMA_STATE || flags & (is_table ? SCHEMA_IN_C | SCHEMA_OLD_BINARY : SCHEMA_OWN_HANDLERS)) {
        compare_report(c, SCHEMA_UNCHECKED, NULL,
                       "the new build does not describe it, so only its own code can read it");
        return;
    }
    if (is_table)
        reason_write(&c->remedy,
                     "keep a table named \"%.*s\" in MESH_TABLES, or write `MESH_DROPPED_TABLES(CLASS, \"%.*s\");`",
                     len, name, len, name);
    else if (has_heir)
        reason_write(&c->remedy, "write `MESH_SAVED_AS(CLASS, %s, %.*s);`", heir.text, len, name);
    else
        reason_write(&c->remedy, "keep the method until they are delivered");
    compare_report(c, is_table ? SCHEMA_ORPHANS : SCHEMA_UNREADABLE, NULL, "%.*s is gone%s%s%s, so its saved %s", len,
                   name, has_heir ? " and " : "", heir.text, has_heir ? " is new" : "",
                   is_table ? "rows are no longer read" : "posts and reminders are refused");
}

/* Compares c->saved with its counterpart, which may be empty. saved, next: their lists, if known. */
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

static enum schema_verdict schema_judge_all(struct comparison *c, mesh_term saved, mesh_term next)
{
    mesh_term part;
    for (struct item_cursor at = items_of(saved); items_next(&at, &part);)
        if (schema_part_open(&c->saved, part))
            schema_judge(c, schema_find(next, c->saved.id.kind, c->saved.id.name), saved, next);
    hash_table_fini(&c->reported, compare_free_node);
    return c->worst;
}

enum schema_verdict schema_compare(mesh_term saved, mesh_term next, schema_report_fn *report, void *context)
{
    return schema_judge_all(&(struct comparison){.report = report, .context = context}, saved, next);
}

enum schema_verdict schema_advise(mesh_term schema, schema_report_fn *report, void *context)
{
    return schema_judge_all(&(struct comparison){.report = report, .context = context, .advises = true}, schema,
                            schema);
}

bool schema_subsumes(mesh_term next, mesh_term saved)
{
    struct comparison c = {0};
    if (!schema_part_open(&c.saved, saved) || !schema_part_open(&c.next, next) || c.saved.id.kind != c.next.id.kind ||
        !bytes_equal(c.saved.id.name, c.next.id.name) || (c.saved.id.is_listed && !c.next.id.is_listed))
        return false;
    if (!mesh_term_equal(c.saved.encoded_types, c.next.encoded_types))
        compare_walk(&c);
    return !c.loses_facts;
}

/* ---- Text ---- */

const char *schema_path(const struct schema_id *id, char *text, size_t size)
{
    static const char *const roots[] = {"state", "methods.", "tables."};
    (void)snprintf(text, size, "%s%.*s", roots[id->kind], (int)id->name.len,
                   id->name.len > 0 ? (const char *)id->name.data : "");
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
