/* The rules for comparing what is saved by name: fields, enum values and alternatives. A part's `label` is its saved
 * name, and `declared` its name in the source. Data is misread if the same label now stands for something else. */
#include <ctype.h>
#include <stdlib.h>

#include "base/schema/compare.h"
#include "base/schema/fit.h"
#include "base/util/alloc.h"

/* ---- Fields and enum values ---- */

/* Returns the part that reads the saved name `label`, or NULL. A MESH_CONVERT wins over a member of the same name. */
static const struct catalog_part *compare_reader(const struct catalog_type *type, const char *label)
{
    const struct catalog_part *found = NULL;
    for (const struct catalog_part *p = type->parts; p != type->parts + type->count; p++)
        if (strcmp(p->label, label) == 0 &&
            (found == NULL || (p->declared[0] == '\0' && p->type->kind == MESH_SHAPE_ANY_)))
            found = p;
    return found;
}

static const struct catalog_part *compare_declared(const struct catalog_type *type, const char *name)
{
    for (const struct catalog_part *p = type->parts; p != type->parts + type->count && name[0] != '\0'; p++)
        if (strcmp(p->declared, name) == 0)
            return p;
    return NULL;
}

static bool compare_writes(const struct catalog_type *type, const char *label)
{
    for (const struct catalog_part *p = type->parts; p != type->parts + type->count; p++)
        if (p->declared[0] != '\0' && strcmp(p->label, label) == 0)
            return true;
    return false;
}

/* Guesses which member of the new type is the missing member `gone` under a new name. Returns NULL if none is. The
 * candidates are the new members, and `gone` itself if removing its MESH_RENAMED has changed its saved name. */
static const struct catalog_part *compare_successor(const struct compare_pair *at, const struct catalog_part *gone,
                                                    const bool *is_new)
{
    const struct catalog_part *best = NULL;
    for (uint32_t i = 0, best_score = 0; i < at->next->count; i++) {
        const struct catalog_part *p = &at->next->parts[i];
        const bool is_same = strcmp(p->declared, gone->declared) == 0;
        const struct catalog_part *older = is_same ? compare_reader(at->saved, p->label) : NULL;
        const uint32_t score = 1u + 8u * is_same + 4u * (schema_hash(p->type) == schema_hash(gone->type)) +
                               2u * (p->type->kind == gone->type->kind) + (i == gone - at->saved->parts);
        if ((is_new[i] || (older != NULL && older->declared[0] == '\0')) && score > best_score) {
            best = p;
            best_score = score;
        }
    }
    return best;
}

static void compare_suggest_name(struct comparison *c, const char *member, const char *label)
{
    if (!(c->next.flags & SCHEMA_IN_C))
        reason_write(&c->remedy, "write `MESH_SAVED_AS(%s, %s, %s);`", c->at->next->name, member, label);
    else if (c->at->next->kind == MESH_SHAPE_ENUM_)
        reason_write(&c->remedy, "write `\"%s\"` in place of \"%s\" in the enum's names", label, member);
    else
        reason_write(&c->remedy, "add `%s\"%s\")` after the row of %s", COMPARE_ROW(c, "MESH_RENAMED"), label, member);
}

static void compare_gone(struct comparison *c, const struct catalog_part *gone, const struct catalog_part *heir)
{
    const struct catalog_type *next = c->at->next;
    const bool in_c = c->next.flags & SCHEMA_IN_C, keeps = next->flags & MESH_SHAPE_KEEPS_;
    const bool moves_rows = heir != NULL && c->at->mode & COMPARE_IN_KEY;
    mesh_reason *remedy = &c->remedy;
    /* The field may have been renamed, even if the new field is in another struct. */
    c->is_rename = next->kind == MESH_SHAPE_STRUCT_ && c->is_unrecorded;
    if (heir != NULL && keeps && strcmp(heir->declared, gone->label) == 0) /* MESH_SAVED_AS came after the rename */
        reason_write(remedy, "if no build has saved %s, remove that MESH_SAVED_AS; else merge %s in upgrade_fields",
                     heir->label, gone->label);
    else if (heir != NULL && fit_of(catalog_unwrap(gone->type), catalog_unwrap(heir->type)) == FIT_ALL)
        compare_suggest_name(c, heir->declared, gone->label);
    else if (next->kind == MESH_SHAPE_ENUM_)
        compare_suggest_conversion(c, "keep the value");
    else if (heir != NULL && in_c)
        reason_write(remedy, "add the row `%s\"%s\", function)`", COMPARE_ROW(c, "MESH_CONVERT"), gone->label);
    else if (heir != NULL)
        reason_write(remedy, "convert it in `static void upgrade_fields(mesh::rest &fields)`");
    else if (c->is_rename)
        reason_write(remedy, "if it has moved to another struct, convert it with %s",
                     in_c ? "MESH_CONVERT" : "upgrade_fields");
    const char *before = heir != NULL || c->is_rename ? ", or " : "";
    if (next->kind == MESH_SHAPE_STRUCT_ && in_c)
        reason_write(remedy, "%s%sdiscard it with the row `%s\"%s\")`", remedy->text, before,
                     COMPARE_ROW(c, "MESH_DROPPED"), gone->label);
    else if (next->kind == MESH_SHAPE_STRUCT_)
        reason_write(remedy, "%s%sdiscard it with `MESH_DROPPED_FIELDS(%s%s);`", remedy->text, before, next->name,
                     c->unread.text);
    else if (heir != NULL)
        reason_write(remedy, "%s if it was renamed, or else keep the value", remedy->text);
    compare_report(c,
                   moves_rows ? SCHEMA_MISREADS
                   : keeps    ? SCHEMA_ORPHANS
                              : SCHEMA_UNREADABLE,
                   gone->label, "%s is gone%s%s%s, so %s", gone->label, heir != NULL ? " and " : "",
                   heir != NULL ? heir->label : "", heir != NULL ? " is new" : "",
                   moves_rows ? COMPARE_WRONG_ROWS
                   : keeps    ? "its saved values are no longer read"
                              : "saved values that have it are refused");
}

/* If a MESH_CONVERT hides a member with the same saved name, queues the comparison of `writer` with that member. */
static void compare_behind_conversion(struct comparison *c, const struct catalog_part *writer)
{
    const struct catalog_type *next = c->at->next;
    for (const struct catalog_part *p = next->parts; p != next->parts + next->count; p++)
        if (p->declared[0] != '\0' && strcmp(p->label, writer->label) == 0)
            compare_queue(c, writer, p->type, ".%s", writer->label)->mode |= COMPARE_CONVERTED;
}

/* Judges a saved name that the new type still reads. The data counts as misread if that name now belongs to a different
 * member, and both members exist in both builds. Giving the name to a new member is allowed. */
static void compare_kept(struct comparison *c, const struct catalog_part *writer, const struct catalog_part *reader)
{
    const struct catalog_part *moved = compare_declared(c->at->next, writer->declared);
    if (moved != NULL && moved != reader && compare_declared(c->at->saved, reader->declared) != NULL) {
        compare_suggest_name(c, writer->declared, writer->label);
        compare_report(c, SCHEMA_MISREADS, writer->label, "what was saved as %s is read as %s", writer->declared,
                       reader->declared);
    } else if (reader->type->kind != MESH_SHAPE_VOID_) {
        compare_queue(c, writer, reader->type, ".%s", writer->label);
        if (c->is_strict && reader->declared[0] == '\0')
            compare_behind_conversion(c, writer);
    }
    c->loses_facts |= reader->declared[0] == '\0';
}

static void compare_added(struct comparison *c, const struct catalog_part *added)
{
    /* The parts just before `added` hold the names under which it is read but not written (MESH_RENAMED). */
    for (const struct catalog_part *p = added; p != c->at->next->parts && p[-1].declared[0] == '\0'; p--)
        if (p[-1].type == added->type && compare_reader(c->at->saved, p[-1].label) != NULL) {
            reason_write(&c->remedy, "if a value has both fields, merge them with `%s\"%s\", function)`",
                         COMPARE_ROW(c, "MESH_CONVERT"), p[-1].label);
            compare_report(c, SCHEMA_ONE_WAY, p[-1].label, "it is now saved as %s, where the older build misses it",
                           added->label);
        }
    if (c->at->saved->flags & MESH_SHAPE_KEEPS_)
        return;
    if (c->at->next->kind == MESH_SHAPE_STRUCT_)
        reason_write(&c->remedy, "to allow a roll-back, first release a build that only adds %s",
                     c->next.flags & SCHEMA_IN_C ? "a `MESH_REST` row"
                                                 : "`mesh::rest rest;` to the struct and its MESH_FIELDS");
    compare_report(c, SCHEMA_ONE_WAY, added->label, "%s is new, so the older build refuses values that have it",
                   added->label);
}

void compare_members(struct comparison *c)
{
    const struct catalog_type *saved = c->at->saved, *next = c->at->next;
    if (!compare_spend(c, (size_t)saved->count * (saved->count + next->count)))
        return;
    bool *is_new = must_calloc(next->count + 1, sizeof *is_new);
    c->unread.text[0] = '\0';
    for (const struct catalog_part *p = next->parts; p != next->parts + next->count; p++) {
        const struct catalog_part *older = compare_reader(saved, p->label);
        is_new[p - next->parts] = p->declared[0] != '\0' && older == NULL;
        if (next->kind == MESH_SHAPE_STRUCT_ && p->declared[0] != '\0' && !compare_writes(saved, p->label))
            c->adds_field = true;
        if (older != NULL && older->type->kind == MESH_SHAPE_VOID_ && p->type->kind != MESH_SHAPE_VOID_)
            compare_report(c, SCHEMA_ONE_WAY, p->label, "the older build lists it as dropped, and discards its values");
        if (p->declared[0] == '\0')
            reason_write(&c->unread, "%s, %s", c->unread.text, p->label);
    }
    for (const struct catalog_part *p = saved->parts; p != saved->parts + saved->count; p++) {
        const struct catalog_part *reader = compare_reader(next, p->label);
        if (p->declared[0] != '\0' && reader != NULL) {
            compare_kept(c, p, reader);
        } else if (p->declared[0] != '\0') {
            const struct catalog_part *heir = compare_successor(c->at, p, is_new);
            if (heir != NULL && !(c->at->mode & COMPARE_CONVERTED))
                is_new[heir - next->parts] = false;
            reason_write(&c->unread, "%s, %s", c->unread.text, p->label);
            compare_gone(c, p, heir);
        }
    }
    for (uint32_t i = 0; i < next->count; i++)
        if (is_new[i])
            compare_added(c, &next->parts[i]);
    free(is_new);
    if (next->flags & MESH_SHAPE_UPGRADES_) {
        reason_write(&c->remedy, COMPARE_TRY);
        compare_report(c, SCHEMA_UNCHECKED, NULL, "upgrade_fields of %s decides what the saved values mean",
                       next->name);
    }
}

enum { COMPARE_SAME_TYPE = 1 << 20, COMPARE_TAG_BYTES = 12 };

static const char *compare_tag(const struct catalog_type *variant, const struct catalog_part *p, char *index)
{
    if (p->label[0] != '\0')
        return p->label;
    (void)snprintf(index, COMPARE_TAG_BYTES, "%u", (unsigned)(p - variant->parts));
    return index;
}

static const struct catalog_part *compare_tagged(const struct catalog_type *variant, const char *tag)
{
    const struct catalog_part *named = catalog_find_part(variant, mesh_str(tag));
    const unsigned long index = isdigit((unsigned char)tag[0]) ? strtoul(tag, NULL, 10) : variant->count;
    return named == NULL && index < variant->count && variant->parts[index].label[0] == '\0' ? &variant->parts[index]
                                                                                             : named;
}

/* Scores the similarity of two alternatives of a variant; b may be NULL. Equal types score at least COMPARE_SAME_TYPE.
 * Others score a point for each trailing name component in common, so a::Item resembles b::Item. */
static unsigned compare_likeness(const struct catalog_part *a, const struct catalog_part *b)
{
    if (b == NULL)
        return 0;
    if (schema_hash(a->type) == schema_hash(b->type))
        return COMPARE_SAME_TYPE + (unsigned)(strcmp(a->declared, b->declared) == 0);
    const char *x = a->declared, *y = b->declared;
    unsigned shared = 0;
    for (size_t i = strlen(x), j = strlen(y); i > 0 && j > 0 && x[--i] == y[--j];)
        shared += x[i] != ':' && (i == 0 || x[i - 1] == ':') && (j == 0 || y[j - 1] == ':');
    return a->type->kind == b->type->kind ? shared : 0;
}

/* Returns the new alternative that best matches the saved alternative `writer`. The default is `reader`, which has the
 * same tag. Another one is ruled out if it matches the saved alternative with its own tag at least as well. */
static const struct catalog_part *compare_counterpart(const struct compare_pair *at, const struct catalog_part *writer,
                                                      const struct catalog_part *reader)
{
    char index[COMPARE_TAG_BYTES];
    const struct catalog_part *best = reader;
    for (const struct catalog_part *p = at->next->parts; p != at->next->parts + at->next->count; p++) {
        const unsigned likeness = compare_likeness(writer, p);
        if (likeness > compare_likeness(writer, best) &&
            likeness > compare_likeness(p, compare_tagged(at->saved, compare_tag(at->next, p, index))))
            best = p;
    }
    return best;
}

/* Suggests giving an alternative the tag `tag` with MESH_SAVED_AS. A type that occurs twice is named by its index. */
static void compare_suggest_tag(struct comparison *c, const struct catalog_part *p, const char *tag)
{
    char position[COMPARE_TAG_BYTES];
    const bool is_repeated = compare_declared(c->at->next, p->declared) != p;
    (void)snprintf(position, sizeof position, "%u", (unsigned)(p - c->at->next->parts));
    if (p->type->name[0] != '\0' && strchr(p->declared, ',') == NULL && !isdigit((unsigned char)tag[0]))
        reason_write(&c->remedy, "write `MESH_SAVED_AS(%s, %s);`", p->declared, tag);
    else
        reason_write(&c->remedy, "write `MESH_SAVED_AS(V, (%s), %s);`, where V is an alias of the variant",
                     is_repeated ? position : p->declared, tag);
}

/* Judges a variant's tag that now belongs to another type, which may be the old type renamed. If a second new
 * alternative resembles the old type equally, the tag may have gone to the wrong one, so the verdict is "misreads". */
static void compare_renamed(struct comparison *c, const struct catalog_part *writer, const struct catalog_part *reader,
                            const char *tag, const bool *is_new)
{
    const unsigned likeness = compare_likeness(writer, reader);
    c->loses_facts |= likeness < COMPARE_SAME_TYPE;
    if (likeness >= COMPARE_SAME_TYPE || writer->type->name[0] == '\0' || (likeness == 0 && reader->label[0] != '\0'))
        return;
    for (uint32_t i = 0; i < c->at->next->count && likeness > 0; i++) {
        const struct catalog_part *rival = &c->at->next->parts[i];
        if (is_new[i] && rival->label[0] == '\0' && compare_likeness(writer, rival) == likeness) {
            reason_write(&c->remedy,
                         "write `MESH_SAVED_AS(TYPE, %s);` for the former %s, and another tag for the other", tag,
                         writer->declared);
            compare_report(c, SCHEMA_MISREADS, tag, "values of %s are read as %s, but may be %s", writer->declared,
                           reader->declared, rival->declared);
            return;
        }
    }
    compare_report(c, SCHEMA_UNCHECKED, tag, "values of %s are read as %s, which is right if it was renamed",
                   writer->declared, reader->declared);
}

static void compare_alternative(struct comparison *c, const struct catalog_part *writer, bool *is_new)
{
    char index[COMPARE_TAG_BYTES], new_index[COMPARE_TAG_BYTES];
    const struct catalog_type *next = c->at->next;
    const char *tag = compare_tag(c->at->saved, writer, index);
    const struct catalog_part *reader = compare_tagged(next, tag), *heir = compare_counterpart(c->at, writer, reader);
    if (heir != reader) {
        compare_suggest_tag(c, heir, tag);
        const bool is_convertible = reader == NULL && c->at->mode == COMPARE_CONVERTED;
        compare_report(c, is_convertible ? SCHEMA_UNREADABLE : SCHEMA_MISREADS, tag,
                       "%s now has the tag %s, so its saved values are %s%s", heir->declared,
                       compare_tag(next, heir, new_index), reader != NULL ? "read as " : "not recognized",
                       reader != NULL ? reader->declared : "");
    } else if (reader == NULL) {
        heir = compare_successor(c->at, writer, is_new);
        if (heir != NULL && heir->type->kind == writer->type->kind)
            compare_suggest_tag(c, heir, tag);
        else
            compare_suggest_conversion(c, "keep the alternative");
        compare_report(c, SCHEMA_UNREADABLE, tag, "%s is gone%s%s%s, so its saved values are refused", writer->declared,
                       heir != NULL ? " and " : "", heir != NULL ? heir->declared : "", heir != NULL ? " is new" : "");
    } else {
        compare_renamed(c, writer, reader, tag, is_new);
        if (reader->label[0] == '\0' && c->advises) {
            compare_suggest_tag(c, reader, tag);
            compare_report(c, SCHEMA_ADVICE, tag, "the tag of %s depends on the order of the alternatives",
                           reader->declared);
        }
        compare_queue(c, writer, reader->type, ".%s", tag);
    }
    if (heir != NULL)
        is_new[heir - next->parts] = false;
}

void compare_alternatives(struct comparison *c)
{
    const struct catalog_type *saved = c->at->saved, *next = c->at->next;
    char index[COMPARE_TAG_BYTES];
    if (!compare_spend(c, (size_t)saved->count * next->count * (saved->count / 16 + 16)))
        return;
    bool *is_new = must_calloc(next->count + 1, sizeof *is_new);
    for (uint32_t i = 0; i < next->count; i++)
        is_new[i] = compare_tagged(saved, compare_tag(next, &next->parts[i], index)) == NULL;
    for (uint32_t i = 0; i < saved->count; i++)
        compare_alternative(c, &saved->parts[i], is_new);
    for (uint32_t i = 0; i < next->count; i++)
        if (is_new[i])
            compare_report(c, SCHEMA_ONE_WAY, compare_tag(next, &next->parts[i], index),
                           "%s is new, so the older build refuses its values", next->parts[i].declared);
    free(is_new);
}
