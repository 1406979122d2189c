/* The values of settings for people to read: see shown.h. */
#include "cli/config/shown.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/admin.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/os/secret_file.h"
#include "cli/config/outside.h"
#include "cli/text/secrets.h"
#include "cli/text/text.h"

/* Prints a capability in flag syntax, NAME[,OPTION=VALUE]..., and adds it to a list for JSON. */
static void shown_put_capability(const struct capability_setting *c, FILE *to, struct item_list *json)
{
    fputs(c->name, to);
    if (c->strategy == MESH_MODULO)
        fputs(",strategy=modulo", to);
    if (c->shards != 0)
        fprintf(to, ",shards=%" PRIu32, c->shards);
    if (c->weight != 0)
        fprintf(to, ",weight=%" PRIu32, c->weight);
    ITEMS_ADD(json, "%{name: ~s, strategy: ~s, shards: {:if, ~o, ~u}, weight: {:if, ~o, ~u}}", (const char *)c->name,
              c->strategy == MESH_MODULO ? "modulo" : "capped", (bool)(c->shards != 0), c->shards,
              (bool)(c->weight != 0), c->weight);
}

/* Returns a valid text of a setting without its secrets. The caller frees it. */
static char *shown_hide(const struct resolved *r, enum setting which, const char *text)
{
    const struct setting_def *def = &setting_defs[which];
    const bool is_secret = def->secret || (def->secret_file && secret_shown_path(text) != text);
    const size_t len = strlen(text), visible = is_secret ? 0 : secrets_visible_in_url(text, len);
    char *shown = NULL;
    size_t shown_len;
    LOCAL_BUF(address);
    if (which == SETTING_STORE)
        return mesh_store_check_address(text, &address, NULL) == MESH_OK ? must_copy(address.data, address.len)
                                                                         : must_strdup("");
    FILE *to = text_check_alloc(open_memstream(&shown, &shown_len));
    if (which == SETTING_SECRETS || which == SETTING_SERVICES)
        outside_print(r, which, text, to);
    else
        fprintf(to, "%.*s%s", (int)visible, text, visible < len ? SECRETS_HIDDEN : "");
    fclose(to);
    return shown;
}

static struct shown_value shown_list(const struct resolved *r, enum setting which)
{
    const struct settings *s = &r->settings;
    const struct setting_value *v = &s->values[which];
    char *text = NULL, *json = NULL;
    size_t text_len, json_len;
    FILE *words = open_memstream(&text, &text_len), *array = open_memstream(&json, &json_len);
    mesh_term list;
    LOCAL_ITEMS(items);
    if (words == NULL || array == NULL)
        abort();
    for (size_t i = 0; i < v->count; i++) {
        char *shown = shown_hide(r, which, v->list[i]);
        fprintf(words, "%s%s", i > 0 ? " " : "", shown);
        ITEMS_ADD(&items, "~b", mesh_str(shown));
        free(shown);
    }
    for (size_t i = 0; which == SETTING_CAPABILITIES && i < s->capability_count; i++) {
        fputs(i > 0 ? " " : "", words);
        shown_put_capability(&s->capabilities[i], words, &items);
    }
    if (ftell(words) == 0)
        fputs("none", words);
    if (items_list(&items, &list) != MESH_OK)
        abort();
    JSON_PRINT_PART(array, "~t", list);
    fclose(words);
    fclose(array);
    return (struct shown_value){text, json};
}

static struct shown_value shown_copy(const char *text, const char *json)
{
    return (struct shown_value){must_strdup(text), must_strdup(json)};
}

struct shown_value shown_value_of(const struct resolved *r, enum setting which)
{
    const struct settings *s = &r->settings;
    const struct setting_def *def = &setting_defs[which];
    const struct setting_value *v = &s->values[which];
    char digits[24];
    if (def->kind == SETTING_KIND_LIST || def->kind == SETTING_KIND_CAPABILITIES)
        return shown_list(r, which);
    if (def->kind == SETTING_KIND_SWITCH)
        return settings_on(s, which) ? shown_copy("true", "true") : shown_copy("false", "false");
    if (def->kind == SETTING_KIND_WORD)
        return shown_copy(def->words[settings_number(s, which) - 1], NULL);
    if (v->text != NULL)
        return (struct shown_value){shown_hide(r, which, v->text), NULL};
    if (def->default_text != NULL && v->number == 0) /* the library or the system chooses the value */
        return shown_copy(def->default_text, "null");
    snprintf(digits, sizeof digits, "%" PRIu64, settings_number(s, which));
    return shown_copy(digits, digits);
}

void shown_value_fini(struct shown_value *value)
{
    free(value->text);
    free(value->json);
}
