/* Fuzz target for hooks. The input's first line is a path, and the others are settings. Settings that pass their check
 * never take a route of the port, and each is reached by its own path. The input is also read as a header's value. */
#include <stdlib.h>

#include <mesh/http.h>

#include "fuzz/fuzz.h"
#include "gateway/ports/hook_rule.h"

enum { SETTINGS_MAX = 8 };

static bool is_reached(const struct hook_rule *rules, size_t last)
{
    char path[HOOK_RULE_MAX_BYTES + 1] = "";
    memcpy(path, rules[last].path.data, rules[last].path.len);
    return hook_rule_find(rules, last + 1, path) == &rules[last];
}

static void match(const char *path, const char *const *settings, size_t count)
{
    static const char *const routes[] = {"/health", "/socket/websocket", "/request/a/B/c/d"};
    struct hook_rule rules[SETTINGS_MAX];
    struct target target;
    for (size_t i = 0; i < count; i++)
        if (hook_rule_parse(settings[i], &rules[i]) != NULL || !is_reached(rules, i))
            abort();
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++)
        if (hook_rule_find(rules, count, routes[i]) != NULL)
            abort();
    const struct hook_rule *found = hook_rule_find(rules, count, path);
    if (found != NULL && hook_rule_resolve(found, path, &target) == MESH_OK &&
        (target.id_len == 0 || target.id_len > MESH_ID_MAX))
        abort();
}

static void look_up(mesh_bytes text)
{
    if (mesh_http_item(text, "t").len > text.len || mesh_hmac_check(mesh_str("key"), text, &text, 1) != MESH_EDENIED)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *settings[SETTINGS_MAX];
    mesh_reason reason;
    size_t count = 0;
    char *text = calloc(1, size + 1);
    if (text == NULL)
        abort();
    if (size > 0)
        memcpy(text, data, size);
    for (char *at = text; count < SETTINGS_MAX && (at = strchr(at, '\n')) != NULL;) {
        *at++ = '\0';
        settings[count++] = at;
    }
    if (count > 0 && hook_rule_check_all(settings, count, size % 2 == 0, &reason))
        match(text, settings, count);
    look_up((mesh_bytes){data, size});
    free(text);
    return 0;
}
