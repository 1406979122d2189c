/* Parsing and matching of hooks: see hook_rule.h. */
#include "gateway/ports/hook_rule.h"

#include <assert.h>
#include <stdio.h>

#include "base/util/bytes.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"
#include "base/web/web_text.h"

/* Takes the next segment from the rest of a path, which is empty or begins with a slash. */
static bool hook_rule_next(mesh_bytes *rest, mesh_bytes *segment)
{
    if (rest->len == 0)
        return false;
    const char *begin = (const char *)rest->data + 1;
    *segment = web_text_until(&(mesh_bytes){begin, rest->len - 1}, "/");
    *rest = (mesh_bytes){begin + segment->len, rest->len - 1 - segment->len};
    return true;
}

static bool hook_rule_is_placeholder(mesh_bytes segment)
{
    return bytes_have_prefix(segment, "{");
}

static bool hook_rule_has_any(mesh_bytes text, const char *characters)
{
    return web_text_until(&(mesh_bytes){text.data, text.len}, characters).len < text.len;
}

/* Takes the next placeholder, or the text before it, from the rest of an id. */
static mesh_bytes hook_rule_next_piece(mesh_bytes *rest)
{
    const char *text = rest->data;
    size_t len = 1;
    while (len < rest->len && (text[0] == '{' ? text[len - 1] != '}' : text[len] != '{'))
        len++;
    *rest = (mesh_bytes){text + len, rest->len - len};
    return (mesh_bytes){text, len};
}

/* Returns the segment of `path` at the place of a placeholder in `pattern`. Its data is NULL if there is none. */
static mesh_bytes hook_rule_value_of(mesh_bytes placeholder, mesh_bytes pattern, mesh_bytes path)
{
    for (mesh_bytes own, given; hook_rule_next(&pattern, &own) && hook_rule_next(&path, &given);)
        if (bytes_equal(own, placeholder))
            return given;
    return (mesh_bytes){NULL, 0};
}

static bool hook_rule_matches(mesh_bytes pattern, mesh_bytes path)
{
    uint8_t text[HOOK_RULE_MAX_BYTES];
    size_t len;
    for (mesh_bytes own, given; hook_rule_next(&pattern, &own);) {
        if (!hook_rule_next(&path, &given))
            return false;
        if (hook_rule_is_placeholder(own) ? given.len == 0
                                          : head_decode(given.data, given.len, text, own.len, &len) != MESH_OK ||
                                                !bytes_equal(own, (mesh_bytes){text, len}))
            return false;
    }
    return path.len == 0;
}

/* ---- Settings ---- */

static const char *hook_rule_check_path(mesh_bytes path)
{
    if (hook_rule_has_any(path, "?#%* "))
        return "expected a path without ?, #, %, * or spaces; a placeholder such as {id} matches any segment";
    if (bytes_have_prefix(path, "/{"))
        return "expected a text as the first segment, since a placeholder would match the port's own routes";
    for (mesh_bytes rest = path, segment; hook_rule_next(&rest, &segment);) {
        if ((segment.len == 0 && rest.len > 0) || bytes_equal_text(segment, ".") || bytes_equal_text(segment, ".."))
            return "expected a path without //, /./ or /../";
        const char *text = segment.data;
        if (hook_rule_has_any(segment, "{}") &&
            (text[0] != '{' || segment.len < 3 || strpbrk(text + 1, "{}") != text + segment.len - 1 ||
             text[segment.len - 1] != '}'))
            return "expected a placeholder such as {id} to be a whole segment";
        if (hook_rule_is_placeholder(segment) && hook_rule_value_of(segment, rest, rest).data != NULL)
            return "the path has a placeholder twice";
    }
    return NULL;
}

const char *hook_rule_parse(const char *text, struct hook_rule *out)
{
    struct hook_rule rule = {.id = mesh_str(text)};
    size_t characters;
    if (rule.id.len > HOOK_RULE_MAX_BYTES || !utf8_count(rule.id.data, rule.id.len, &characters) ||
        strpbrk(text, "\t\r\n") != NULL)
        return "expected at most 1024 bytes of UTF-8, without tabs or line breaks";
    rule.path = web_text_until(&rule.id, "=");
    rule.capability = web_text_until(&rule.id, ":");
    rule.module = web_text_until(&rule.id, ":");
    if (text[0] != '/' || rule.capability.len == 0 || rule.module.len == 0 || rule.id.len == 0)
        return "expected /PATH=CAPABILITY:MODULE:ID, such as /hooks/pay/{id}=billing:Customer:{id}";
    if (hook_rule_has_any(rule.capability, "{}*= ") || hook_rule_has_any(rule.module, "{}*= ") ||
        rule.capability.len >= MESH_NAME_SIZE || rule.module.len >= MESH_NAME_SIZE)
        return "expected the names of one capability and one module; only the id may have placeholders";
    const char *problem = hook_rule_check_path(rule.path);
    for (mesh_bytes rest = rule.id; problem == NULL && rest.len > 0;) {
        const mesh_bytes piece = hook_rule_next_piece(&rest);
        if (hook_rule_has_any(piece, "{}") && hook_rule_value_of(piece, rule.path, rule.path).data == NULL)
            problem = "the id has a placeholder that the path lacks";
    }
    if (problem == NULL)
        *out = rule;
    return problem;
}

static const char *hook_rule_check_routes(const char *text, bool on_http)
{
    char first[HOOK_RULE_MAX_BYTES + 2];
    snprintf(first, sizeof first, "/%.*s/", (int)strcspn(text + 1, "/="), text + 1);
    if (strstr("/health/request/socket/", first) != NULL)
        return "conflicts with the port's own routes: /health, /request and /socket";
    if (on_http && strstr("//admin/app/call/cast/find/live/metrics/openapi.json/page/stats/", first) != NULL)
        return "conflicts with a route of the http port, which serves the hooks too; begin the path with /hooks";
    return NULL;
}

bool hook_rule_check_all(const char *const *texts, size_t count, bool on_http, mesh_reason *reason)
{
    for (size_t i = 0; i < count; i++) {
        struct hook_rule rule;
        if (texts == NULL || texts[i] == NULL)
            return reason_fail(reason, "expected strings");
        const char *problem = hook_rule_parse(texts[i], &rule);
        problem = problem != NULL ? problem : hook_rule_check_routes(texts[i], on_http);
        if (problem != NULL && texts[i][0] != '/') /* the text may be a misplaced URL with a password */
            return reason_fail(reason, "%s", problem);
        if (problem != NULL)
            return reason_fail(reason, "%.255s: %s", texts[i], problem);
        for (size_t k = 0; k < i; k++)
            if (hook_rule_matches((mesh_bytes){texts[k], strcspn(texts[k], "=")}, rule.path))
                return reason_fail(reason, "%.200s: all its requests would go to the earlier hook %.200s", texts[i],
                                   texts[k]);
    }
    return true;
}

/* ---- Requests ---- */

const struct hook_rule *hook_rule_find(const struct hook_rule *rules, size_t count, const char *path)
{
    for (size_t i = 0; i < count && path[0] == '/'; i++)
        if (hook_rule_matches(rules[i].path, mesh_str(path)))
            return &rules[i];
    return NULL;
}

/* The literal parts of a rule's id are not percent-encoded, so a % in them stands for itself. */
int hook_rule_resolve(const struct hook_rule *rule, const char *path, struct target *out)
{
    bytes_to_text(out->capability, rule->capability);
    bytes_to_text(out->module, rule->module);
    out->id_len = 0;
    for (mesh_bytes rest = rule->id; rest.len > 0;) {
        const mesh_bytes piece = hook_rule_next_piece(&rest);
        const size_t room = sizeof out->id - out->id_len;
        size_t len = piece.len;
        int rc = MESH_OK;
        if (hook_rule_is_placeholder(piece)) {
            const mesh_bytes value = hook_rule_value_of(piece, rule->path, mesh_str(path));
            assert(value.len > 0);
            rc = head_decode(value.data, value.len, out->id + out->id_len, room, &len);
        } else if (len <= room) {
            memcpy(out->id + out->id_len, piece.data, len);
        }
        if (rc != MESH_OK || len > room)
            return rc == MESH_EINVAL ? rc : MESH_EBADID;
        out->id_len += len;
    }
    return MESH_OK;
}
