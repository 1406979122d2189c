/* Storage and formatting of the letters that `mesh letters` has selected: see letter_list.h. */
#include "cli/client/letter_list.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/pattern.h>

#include "base/json/print.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "cli/text/text.h"

enum { LETTER_LIST_PAYLOAD_SIZE = 100, LETTER_LIST_DURATION_SIZE = 32 };

void letter_list_fini(struct letter_list *list)
{
    while (list->count > 0)
        letter_list_pop(list);
    free(list->all);
}

void letter_list_pop(struct letter_list *list)
{
    list->bytes -= list->all[--list->count].size;
    free(list->all[list->count].bytes);
}

struct listed_letter *letter_list_add(struct letter_list *list, mesh_term letter, const struct stores_store *store)
{
    if (list->count == list->capacity)
        ARRAY_MUST_GROW(list->all, list->capacity, 64);
    struct listed_letter *l = &list->all[list->count++];
    *l = (struct listed_letter){.bytes = must_calloc(1, letter.len), .size = letter.len, .store = store};
    list->bytes += letter.len;
    const mesh_term copy = {.data = memcpy(l->bytes, letter.data, letter.len), .len = letter.len};
    if (mesh_match(copy,
                   "%{kind: ~a, capability: ~b, module: ~b, id: ~b, name: ~b, status: ~a, reason: ~b, attempts: ~u, "
                   "age_ms: ~t, to: ~t, payload: ~t, ref: ~t, receiver_ref: ~t}",
                   &l->kind, &l->capability, &l->module, &l->id, &l->name, &l->status, &l->reason, &l->attempts,
                   &l->age_ms, &l->to, &l->payload, &l->ref, &l->receiver_ref) == MESH_OK)
        return l;
    letter_list_pop(list);
    return NULL;
}

/* Formats a duration in its largest unit that gives at least 2. */
static const char *letter_list_duration(uint64_t ms, char text[LETTER_LIST_DURATION_SIZE])
{
    static const struct {
        uint64_t ms;
        const char *name;
    } units[] = {{86400000, "d"}, {3600000, "h"}, {60000, "min"}, {1000, "s"}};
    size_t i = 0;
    while (i + 1 < ARRAY_LENGTH(units) && ms < 2 * units[i].ms)
        i++;
    snprintf(text, LETTER_LIST_DURATION_SIZE, "%" PRIu64 " %s", ms / units[i].ms, units[i].name);
    return text;
}

struct listed_letter *letter_list_add_quarantine(struct letter_list *list, mesh_term quarantined)
{
    char reason[128], remaining[LETTER_LIST_DURATION_SIZE];
    mesh_bytes capability, module, id, signal;
    uint32_t signals, remaining_ms;
    if (mesh_match(quarantined, "%{capability: ~b, module: ~b, id: ~b, signal: ~b, signals: ~u, remaining_ms: ~u}",
                   &capability, &module, &id, &signal, &signals, &remaining_ms) != MESH_OK)
        return NULL;
    snprintf(reason, sizeof reason, "%.*s; ends in %s", signal.len < 64 ? (int)signal.len : 64,
             (const char *)signal.data, letter_list_duration((uint64_t)remaining_ms + 999, remaining));
    LOCAL_BUF(letter);
    const int rc =
        mesh_build(&letter,
                   "%{kind: :quarantine, capability: ~b, module: ~b, id: ~b, name: \"\", status: :blocked, "
                   "reason: ~s, attempts: ~u, age_ms: nil, to: nil, payload: nil, ref: nil, receiver_ref: nil}",
                   capability, module, id, (const char *)reason, signals);
    return rc == MESH_OK ? letter_list_add(list, mesh_buf_term(&letter), NULL) : NULL;
}

/* ---- The table ---- */

static void letter_list_put_age(struct columns *t, mesh_term age_ms, bool json)
{
    char text[LETTER_LIST_DURATION_SIZE];
    int64_t ms;
    if (mesh_match(age_ms, "~u", &ms) != MESH_OK)
        columns_none(t);
    else if (json)
        columns_number(t, ms);
    else
        columns_text(t, mesh_str(letter_list_duration((uint64_t)ms, text)));
}

/* Appends a letter's receiver: as CAPABILITY/MODULE/ID, or in JSON as an object. */
static void letter_list_put_receiver(struct columns *t, mesh_term to, bool json)
{
    mesh_bytes names[3];
    char *text = NULL;
    size_t len = 0;
    if (mesh_match(to, "%{capability: ~b, module: ~b, id: ~b}", &names[0], &names[1], &names[2]) != MESH_OK) {
        columns_none(t);
        return;
    }
    FILE *out = text_check_alloc(open_memstream(&text, &len));
    if (json)
        JSON_PRINT_PART(out, "%{capability: ~b, module: ~b, id: ~b}", names[0], names[1], names[2]);
    for (size_t i = 0; !json && i < ARRAY_LENGTH(names); i++) {
        fputs(i > 0 ? "/" : "", out);
        fwrite(names[i].data, 1, names[i].len, out);
    }
    fclose(out);
    columns_text(t, (mesh_bytes){text_check_alloc(text), len});
    if (json)
        columns_json(t, text);
    free(text);
}

static void letter_list_put_payload(struct columns *t, const struct listed_letter *l, bool whole)
{
    static const char rest[] = "... (--json has all)";
    char start[LETTER_LIST_PAYLOAD_SIZE + sizeof rest];
    LOCAL_BUF(text);
    if (l->store == NULL) {
        columns_none(t);
    } else if (whole && mesh_inspect(l->payload, &text) == MESH_OK) {
        columns_text(t, mesh_buf_bytes(&text));
    } else {
        const size_t len = strlen(mesh_inspect_text(l->payload, start, LETTER_LIST_PAYLOAD_SIZE));
        if (len + 4 >= LETTER_LIST_PAYLOAD_SIZE) /* the text is within one character of the limit */
            memcpy(start + len, rest, sizeof rest);
        columns_text(t, mesh_str(start));
    }
}

struct columns *letter_list_table(const struct letter_list *list, struct letter_format format)
{
    static const char *const headings[2][12] = {{"result", "kind", "capability", "module", "id", "name", "status",
                                                 "age", "attempts", "to", "reason", "payload"},
                                                {"result", "kind", "capability", "module", "id", "name", "status",
                                                 "age_ms", "attempts", "to", "reason", "payload"}};
    const size_t skipped = format.results ? 0 : 1;
    struct columns *t = columns_create(headings[format.json] + skipped, ARRAY_LENGTH(headings[0]) - skipped);
    for (const struct listed_letter *l = list->all; list->count > 0 && l < list->all + list->count; l++) {
        const mesh_bytes texts[] = {l->kind, l->capability, l->module, l->id, l->name, l->status};
        if (format.results)
            columns_text(t, mesh_str(l->result));
        for (size_t i = 0; i < ARRAY_LENGTH(texts); i++)
            columns_text_or_none(t, texts[i].len > 0, texts[i]);
        letter_list_put_age(t, l->age_ms, format.json);
        columns_number(t, l->attempts);
        letter_list_put_receiver(t, l->to, format.json);
        columns_text_or_none(t, l->reason.len > 0, l->reason);
        letter_list_put_payload(t, l, format.json || format.whole);
    }
    return t;
}
