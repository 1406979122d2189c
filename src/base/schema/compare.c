/* Walks the types of two parts side by side, breadth first, so that it needs no recursion and finds the shortest path
 * of each difference. A pair of structs or enums is visited once, and any other pair once for each place that has it.
 *
 * Each pair is judged in both directions: the verdict is "unreadable" if the new type refuses old data, and "one-way"
 * if the old type would refuse new data. compare_names.c has the rules for the types that are saved by name. */
#include "base/schema/compare.h"

#include <stdlib.h>

#include "base/schema/fit.h"
#include "base/util/alloc.h"
#include "base/util/siphash.h"

enum { COMPARE_MAX_STEPS = 1 << 24, COMPARE_PAIR_STEPS = 256 /* the cost of one pair or one difference */ };

bool compare_spend(struct comparison *c, size_t steps)
{
    c->steps += steps;
    return c->steps <= COMPARE_MAX_STEPS;
}

/* Adds the hash of some bytes to a set. Returns false if the set already had it. */
static bool compare_is_first(struct hash_table *set, const void *data, size_t len)
{
    const uint64_t hash = siphash24((struct siphash_key){0}, data, len);
    if (hash_table_find(set, hash) != NULL)
        return false;
    struct hash_node *node = must_malloc(sizeof *node);
    node->hash = hash;
    hash_table_must_add(set, node);
    return true;
}

void compare_free_node(struct hash_node *node)
{
    free(node);
}

struct compare_pair *compare_queue(struct comparison *c, const struct catalog_part *saved,
                                   const struct catalog_type *next, const char *format, ...)
{
    const bool is_element = FIT_IS(c->at->saved, LIST, SET) || c->at->saved->kind == MESH_SHAPE_MAP_;
    struct compare_pair *pair = must_malloc(sizeof *pair);
    *pair = (struct compare_pair){.saved = saved->type,
                                  .next = next,
                                  .place = is_element ? c->at->place : saved,
                                  .mode = c->at->mode,
                                  .parent = c->at};
    REASON_FORMAT(pair->step, format);
    c->steps += COMPARE_PAIR_STEPS;
    c->last->queued = pair;
    c->last = pair;
    return pair;
}

/* ---- Messages ---- */

/* Writes the path of the current pair, followed by the field `label` if not NULL. A long path loses its middle. */
static void compare_path(const struct comparison *c, const char *label, mesh_reason *path)
{
    char root[sizeof path->text];
    const struct compare_pair *p = c->at;
    reason_write(path, "%s%s", label != NULL ? "." : "", label != NULL ? label : "");
    for (; p != NULL && strlen(path->text) + strlen(p->step) < sizeof root * 2 / 3; p = p->parent)
        reason_write(path, "%s%s", p->step, path->text);
    reason_write(path, "%s%s%s", schema_path(&c->saved.id, root, sizeof root), p != NULL ? ".." : "", path->text);
}

void compare_report(struct comparison *c, enum schema_verdict verdict, const char *label, const char *format, ...)
{
    const unsigned mode = c->at != NULL ? c->at->mode : 0;
    mesh_reason path, effect;
    char line[SCHEMA_TEXT_BYTES];
    REASON_FORMAT(effect.text, format);
    compare_path(c, label, &path);
    c->steps += COMPARE_PAIR_STEPS;
    c->loses_facts |= verdict > SCHEMA_ONE_WAY;
    if (mode == COMPARE_CONVERTED && (verdict == SCHEMA_ORPHANS || verdict == SCHEMA_UNREADABLE)) {
        reason_write(&effect, "%s, unless the module's own code converts them", effect.text);
        if (c->is_strict) {
            reason_write(&c->remedy, "if it does, add `--ignore '%s'`; otherwise %s", path.text, c->remedy.text);
        } else {
            verdict = SCHEMA_UNCHECKED;
            reason_write(&c->remedy, COMPARE_TRY);
        }
    }
    const bool is_rename = c->is_rename && verdict >= SCHEMA_ORPHANS;
    const struct schema_difference found = {verdict,        c->saved.id, mode & COMPARE_IN_KEY, path.text, effect.text,
                                            c->remedy.text, is_rename};
    schema_format("", &found, line, sizeof line);
    if (c->advises == (verdict == SCHEMA_ADVICE)) {
        c->worst = verdict > c->worst ? verdict : c->worst;
        if (c->report != NULL && compare_is_first(&c->reported, line, strlen(line)))
            c->report(c->context, &found);
    }
    c->remedy.text[0] = '\0';
    c->is_rename = false;
}

void compare_suggest_conversion(struct comparison *c, const char *otherwise)
{
    const struct compare_pair *p = c->at;
    while (p->parent != NULL && p->parent->next->kind != MESH_SHAPE_STRUCT_ && compare_spend(c, 1))
        p = p->parent;
    if (p->parent == NULL || p->place == NULL)
        reason_write(&c->remedy, "%s, or %s", otherwise,
                     c->saved.id.kind == SCHEMA_TABLE    ? "move the rows to a table with a new name"
                     : c->saved.id.kind == SCHEMA_METHOD ? "add a method with a new name"
                                                         : "read both forms in restore");
    else if (c->next.flags & SCHEMA_IN_C)
        reason_write(&c->remedy, "%s, or add the row `%s\"%s\", function)`", otherwise, COMPARE_ROW(c, "MESH_CONVERT"),
                     p->place->label);
    else
        reason_write(&c->remedy, "%s, or convert \"%s\" in `static void upgrade_fields(mesh::rest &fields)` of %s",
                     otherwise, p->place->label, p->parent->next->name);
}

static void compare_report_change(struct comparison *c, enum schema_verdict verdict, const char *effect)
{
    mesh_reason was, is;
    if (verdict > SCHEMA_ONE_WAY)
        compare_suggest_conversion(c, "keep the old type");
    compare_report(c, verdict, NULL, "it was %s and is now %s, so %s", fit_describe(c->at->saved, &was),
                   fit_describe(c->at->next, &is), effect);
}

/* ---- Rules ---- */

/* Returns how well type r reads what type w wrote; they are the current pair, in either order. It adds three rules to
 * fit_of: a map's string key also reads atoms and enums, a fixed-size array in a method's arguments does not read a
 * shorter list, and a string of C does not read a mesh_bytes with a NUL. */
static enum fit compare_fit(const struct comparison *c, const struct catalog_type *w, const struct catalog_type *r)
{
    const enum fit fit = fit_of(w, r);
    if (c->at->is_map_key && r->kind == MESH_SHAPE_STRING_ && FIT_IS(w, ATOM, ENUM))
        return FIT_ALL;
    if (c->saved.id.kind == SCHEMA_METHOD && r->kind == MESH_SHAPE_LIST_ && w->min < r->min && fit == FIT_ALL)
        return FIT_SOME;
    const bool reads_in_c = (r == c->at->next ? c->next.flags : c->saved.flags) & SCHEMA_IN_C;
    if (reads_in_c && w->flags & TYPE_GRAPH_BYTES && !(r->flags & TYPE_GRAPH_BYTES) && fit == FIT_ALL)
        return FIT_SOME;
    return fit;
}

static bool compare_has_nil(const struct catalog_type *type)
{
    for (uint32_t i = 0; i < type->count && type->kind == MESH_SHAPE_VARIANT_; i++)
        if (type->parts[i].type->kind == MESH_SHAPE_NIL_)
            return true;
    return FIT_IS(type, OPTIONAL, NIL) || type->kind == MESH_SHAPE_ANY_;
}

/* Reports a type that has become, or is no longer, optional. Returns false if nil was the only saved value. */
static bool compare_nil(struct comparison *c, const struct catalog_type *saved, const struct catalog_type *next)
{
    if (saved->kind == MESH_SHAPE_OPTIONAL_ && next->kind == saved->kind) {
        const bool was_nested = saved->parts[0].type->kind == saved->kind;
        const bool is_nested = next->parts[0].type->kind == saved->kind;
        if (was_nested && !is_nested)
            compare_suggest_conversion(c, "keep the old type");
        if (was_nested != is_nested)
            compare_report(c, was_nested ? SCHEMA_ORPHANS : SCHEMA_ONE_WAY, NULL,
                           "the %s build has one optional fewer, and reads an empty inner one as no value",
                           was_nested ? "new" : "older");
    } else if (saved->kind == MESH_SHAPE_OPTIONAL_ && !compare_has_nil(next)) {
        compare_suggest_conversion(c, c->next.flags & SCHEMA_IN_C ? "keep the old type" : "make it a std::optional");
        compare_report(c, SCHEMA_UNREADABLE, NULL, "it is no longer optional, so saved values of nil are refused");
    } else if (next->kind == MESH_SHAPE_OPTIONAL_ && saved->kind != MESH_SHAPE_OPTIONAL_) {
        if (saved->kind == MESH_SHAPE_ENUM_ && catalog_find_part(saved, mesh_str("nil")) != NULL)
            compare_report_change(c, SCHEMA_MISREADS, "the saved value nil is read as no value");
        else
            compare_report(c, SCHEMA_ONE_WAY, NULL, "it is now optional, so " COMPARE_OLDER_REFUSES);
        return saved->kind != MESH_SHAPE_NIL_;
    }
    return true;
}

/* Whether Mesh itself encodes this type, so that no build of a module can change its meaning. */
static bool compare_is_library_type(const char *name)
{
    return strcmp(name, "mesh_pid") == 0 || strcmp(name, "mesh_ref") == 0 ||
           strncmp(name, "mesh::http::", strlen("mesh::http::")) == 0;
}

/* Judges a pair in which one type is an arbitrary term, or has a hand-written codec. */
static void compare_opaque(struct comparison *c, const struct catalog_type *saved, const struct catalog_type *next)
{
    const struct catalog_type *coded = next->flags & MESH_SHAPE_HAND_WRITTEN_ ? next : saved;
    const bool is_same = schema_hash(saved) == schema_hash(next) && saved->kind == next->kind;
    c->loses_facts |= !is_same;
    if (is_same && (next->name[0] == '\0' || compare_is_library_type(next->name)))
        return;
    reason_write(&c->remedy, COMPARE_TRY);
    if (coded->flags & MESH_SHAPE_HAND_WRITTEN_)
        compare_report(c, SCHEMA_UNCHECKED, NULL, "the code of %s decides what the saved values mean", coded->name);
    else
        compare_report_change(c, SCHEMA_UNCHECKED, "only the saved values can tell whether they fit");
}

static bool compare_shares_label(struct comparison *c, const struct catalog_type *a, const struct catalog_type *b)
{
    for (uint32_t i = 0; i < a->count && compare_spend(c, b->count + 1); i++)
        if (catalog_find_part(b, mesh_str(a->parts[i].label)) != NULL)
            return true;
    return false;
}

/* Judges a type that has become a variant. A scalar without a tag is read as the first alternative that fits. */
static void compare_untagged(struct comparison *c, const struct catalog_type *saved, const struct catalog_type *next)
{
    const struct catalog_type *first = NULL, *own = NULL;
    for (uint32_t i = 0; i < next->count && fit_plain(saved)->kind <= MESH_SHAPE_ENUM_ && own == NULL; i++) {
        const struct catalog_type *type = catalog_unwrap(next->parts[i].type);
        const bool are_enums = saved->kind == MESH_SHAPE_ENUM_ && type->kind == MESH_SHAPE_ENUM_;
        const bool reads = are_enums ? compare_shares_label(c, saved, type) : fit_of(saved, type) != FIT_NONE;
        first = first == NULL && reads ? type : first;
        own = reads && schema_hash(type) == schema_hash(saved) ? type : NULL;
    }
    if (first == NULL) {
        compare_report_change(c, SCHEMA_UNREADABLE, "saved values are refused");
    } else if (own != NULL && own != first) {
        reason_write(&c->remedy, "make the old type the first alternative");
        compare_report(c, SCHEMA_MISREADS, NULL, "saved values have no tag, and are read as an earlier alternative");
    } else {
        compare_report_change(c, SCHEMA_ONE_WAY, COMPARE_OLDER_REFUSES);
        const struct catalog_part itself = {.type = (struct catalog_type *)saved};
        compare_queue(c, &itself, first, "%s", "")->place = c->at->place;
    }
}

/* Whether two tuples or argument lists have the same types in a different order, and each new type still accepts the
 * values saved at its position. Such values would be misread without an error. */
static bool compare_is_reordered(struct comparison *c, const struct catalog_type *saved,
                                 const struct catalog_type *next)
{
    uint64_t balance = 0;
    bool has_moved = false;
    for (uint32_t i = 0; i < saved->count; i++) {
        const struct catalog_type *was = catalog_unwrap(saved->parts[i].type),
                                  *is = catalog_unwrap(next->parts[i].type);
        const bool needs_names =
            FIT_IS(is, STRUCT, ENUM) && was->kind == is->kind && was->count > 0 && !(is->flags & MESH_SHAPE_KEEPS_);
        if (fit_of(was, is) == FIT_NONE || (needs_names && !compare_shares_label(c, was, is)))
            return false;
        has_moved |= schema_hash(was) != schema_hash(is);
        balance += schema_hash(was) - schema_hash(is);
    }
    return has_moved && balance == 0;
}

/* Compares the elements of two types, now or through the queue. The new type must be able to read the saved one. */
static void compare_elements(struct comparison *c, const struct catalog_type *saved, const struct catalog_type *next)
{
    const bool is_same = saved->kind == next->kind,
               is_table = c->at->parent == NULL && c->saved.id.kind == SCHEMA_TABLE;
    if (FIT_IS(next, STRUCT, ENUM) && is_same) {
        compare_members(c);
    } else if (next->kind == MESH_SHAPE_VARIANT_) {
        compare_alternatives(c);
    } else if (FIT_IS(next, LIST, SET)) {
        compare_queue(c, &saved->parts[0], next->parts[0].type, "[]");
    } else if (next->kind == MESH_SHAPE_MAP_ && is_same) {
        struct compare_pair *key = compare_queue(c, &saved->parts[0], next->parts[0].type, ".key");
        key->mode |= is_table ? COMPARE_IN_KEY : 0;
        key->is_map_key = !is_table;
        compare_queue(c, &saved->parts[1], next->parts[1].type, ".value");
    } else if (next->kind == MESH_SHAPE_MAP_) {
        for (uint32_t i = 0; i < saved->count; i++)
            if (saved->parts[i].declared[0] != '\0')
                compare_queue(c, &saved->parts[i], next->parts[1].type, ".%s", saved->parts[i].label);
    } else if (FIT_IS(next, TUPLE, METHOD) && is_same && compare_is_reordered(c, saved, next)) {
        reason_write(&c->remedy, "restore their order");
        compare_report(c, SCHEMA_MISREADS, NULL, "its types have changed places, so each reads the values of another");
    } else if (FIT_IS(next, TUPLE, METHOD)) {
        for (uint32_t i = 0; i < (is_same ? saved : next)->count; i++)
            compare_queue(c, &saved->parts[is_same ? i : 0], next->parts[i].type, "[%u]", i);
    }
}

static void compare_values(struct comparison *c, const struct catalog_type *saved, const struct catalog_type *next)
{
    const enum fit fit = compare_fit(c, saved, next);
    const bool is_time = FIT_IS(next, DURATION, TIME);
    c->loses_facts |= is_time && !fit_as_key(saved, next);
    if (fit != FIT_NONE && is_time && FIT_IS(saved, INTEGER, FLOAT) && fit_plain(next) == next)
        compare_report_change(c, c->at->mode == COMPARE_CONVERTED ? SCHEMA_UNREADABLE : SCHEMA_MISREADS,
                              "saved numbers are taken for milliseconds");
    else if (saved->kind == MESH_SHAPE_LIST_ && next->kind == MESH_SHAPE_SET_)
        compare_report_change(c, fit == FIT_ALL ? SCHEMA_ORPHANS : SCHEMA_UNREADABLE,
                              fit == FIT_ALL ? "saved lists lose their order"
                                             : "saved lists lose their order, and those with duplicates are refused");
    else if (fit != FIT_ALL)
        compare_report_change(c, SCHEMA_UNREADABLE,
                              fit == FIT_NONE ? "saved values are refused"
                              : c->saved.id.kind == SCHEMA_METHOD && next->kind == MESH_SHAPE_FLOAT_
                                  ? "saved values that do not fit are rounded or refused"
                                  : "saved values that do not fit are refused");
    else if (compare_fit(c, next, saved) != FIT_ALL)
        compare_report_change(c, SCHEMA_ONE_WAY, COMPARE_OLDER_REFUSES);
    if (is_time && FIT_IS(saved, DURATION, TIME) && saved->kind != next->kind)
        compare_report_change(c, SCHEMA_UNCHECKED, "saved values are right only if the durations count from 1970");
    if (fit != FIT_NONE)
        compare_elements(c, saved, next);
}

static void compare_visit(struct comparison *c, struct compare_pair *pair)
{
    if (!compare_nil(c, pair->saved, pair->next))
        return;
    const struct catalog_type *saved = catalog_unwrap(pair->saved), *next = catalog_unwrap(pair->next);
    const bool is_named = saved->kind == next->kind && FIT_IS(saved, STRUCT, ENUM);
    const uintptr_t identity[] = {(uintptr_t)saved, (uintptr_t)next, is_named ? 0 : (uintptr_t)pair->place, pair->mode,
                                  pair->is_map_key};
    pair->saved = saved;
    pair->next = next;
    c->steps += saved->count + next->count;
    if (!compare_is_first(&c->visited, identity, sizeof identity))
        return;
    c->loses_facts |= saved->kind != next->kind && saved->kind != fit_plain(next)->kind;
    if (next->flags & TYPE_GRAPH_CONVERTS_WHOLE && !FIT_IS(saved, STRUCT, MAP))
        pair->mode |= COMPARE_CONVERTED;
    if (next->flags & MESH_SHAPE_UPGRADES_ && FIT_IS(saved, STRUCT, MAP))
        pair->mode |= COMPARE_CONVERTED;
    if (saved->kind == MESH_SHAPE_ANY_ || next->kind == MESH_SHAPE_ANY_)
        compare_opaque(c, saved, next);
    else if (pair->mode & COMPARE_IN_KEY && !fit_as_key(saved, next))
        compare_report_change(c, SCHEMA_MISREADS, COMPARE_WRONG_ROWS);
    else if (next->kind == MESH_SHAPE_VARIANT_ && saved->kind != next->kind)
        compare_untagged(c, saved, next);
    else
        compare_values(c, saved, next);
}

void compare_walk(struct comparison *c)
{
    const char *problem = NULL;
    struct compare_pair root = {.mode = c->next.flags & SCHEMA_OWN_RESTORE ? COMPARE_CONVERTED : 0};
    c->steps = 0;
    if (c->saved.flags & SCHEMA_OLD_BINARY) {
        problem = "the build that has saved it did not describe its types";
    } else if (!schema_part_decode(&c->saved) || !schema_part_decode(&c->next)) {
        problem = "the description of its types is too large, damaged, or from a later release";
    } else {
        root.saved = &c->saved.types->type;
        root.next = &c->next.types->type;
        for (c->at = c->last = &root; c->at != NULL && compare_spend(c, 0); c->at = c->at->queued)
            compare_visit(c, c->at);
        problem = compare_spend(c, 0) ? NULL : "its types are too large to compare in full";
    }
    c->at = c->last = NULL;
    if (problem != NULL) {
        c->loses_facts |= !(c->saved.flags & SCHEMA_OLD_BINARY);
        compare_report(c, SCHEMA_UNCHECKED, NULL, "%s", problem);
    }
    for (struct compare_pair *after, *pair = root.queued; pair != NULL; pair = after) {
        after = pair->queued;
        free(pair);
    }
    hash_table_fini(&c->visited, compare_free_node);
    schema_part_fini(&c->saved);
    schema_part_fini(&c->next);
}
