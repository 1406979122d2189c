/* Parsers for the exposed modules and the allowed origins. */
#include "gateway/ports/exposure.h"

#include <string.h>
#include <strings.h>

#define EXPOSURE_ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

/* Copies a text that has no NUL and fits. */
static bool exposure_copy(mesh_bytes text, char out[EXPOSURE_NAME_MAX_BYTES + 1])
{
    if (text.len == 0 || text.len > EXPOSURE_NAME_MAX_BYTES || memchr(text.data, '\0', text.len) != NULL)
        return false;
    *(char *)mempcpy(out, text.data, text.len) = '\0';
    return true;
}

/* Wildcards and lists are refused, since they would silently name no module. */
bool exposure_parse(mesh_bytes text, struct exposure *out)
{
    static const char *const words[] = {
        [EXPOSURE_LISTED] = "listed", [EXPOSURE_ANY_TOKEN] = "any-token", [EXPOSURE_ANONYMOUS] = "anonymous"};
    struct exposure e = {.access = EXPOSURE_LISTED};
    char *colon = exposure_copy(text, e.name) ? strchr(e.name, ':') : NULL;
    if (colon == NULL || colon == e.name)
        return false;
    char *end = colon + 1 + strcspn(colon + 1, ":=,* ");
    if (end == colon + 1 || (*end != '\0' && *end != '='))
        return false;
    for (; *end == '=' && strcmp(end + 1, words[e.access]) != 0; e.access++)
        if (e.access == EXPOSURE_ANONYMOUS)
            return false;
    *end = '\0';
    *out = e;
    return true;
}

/* A capability with a colon matches no entry, because an entry has only one colon. */
const struct exposure *exposure_find(const struct exposure *all, size_t count, const char *capability,
                                     const char *module)
{
    const size_t len = strlen(capability);
    for (const struct exposure *e = all; e < all + count; e++)
        if (strncmp(e->name, capability, len) == 0 && e->name[len] == ':' && strcmp(e->name + len + 1, module) == 0)
            return e;
    return NULL;
}

const char *exposure_check(const char *const *modules, size_t count, bool has_keys, size_t *index)
{
    struct exposure e, earlier;
    for (*index = 0; *index < count; ++*index) {
        if (modules[*index] == NULL || !exposure_parse(mesh_str(modules[*index]), &e))
            return "expected " EXPOSURE_MODULE_SYNTAX;
        if (!has_keys && e.access != EXPOSURE_ANONYMOUS)
            return "requires jwt-key-file, or =anonymous, or an identity provider as jwt-issuer";
        for (size_t i = 0; i < *index; i++)
            if (exposure_parse(mesh_str(modules[i]), &earlier) && strcmp(earlier.name, e.name) == 0)
                return "the module is listed twice";
    }
    return NULL;
}

bool exposure_is_origin(mesh_bytes text)
{
    char origin[EXPOSURE_NAME_MAX_BYTES + 1];
    if (!exposure_copy(text, origin))
        return false;
    const size_t scheme_len = strspn(origin, EXPOSURE_ALPHANUMERIC "+-.");
    if (scheme_len == 0 || strncmp(origin + scheme_len, "://", 3) != 0)
        return strcmp(origin, "*") == 0;
    const char *host = origin + scheme_len + 3;
    const bool is_v6 = host[0] == '[';
    const size_t host_len =
        is_v6 ? strspn(host + 1, EXPOSURE_ALPHANUMERIC ":.") : strspn(host, EXPOSURE_ALPHANUMERIC "-._");
    if (host_len == 0 || (is_v6 && host[host_len + 1] != ']'))
        return false;
    const char *port = host + host_len + (is_v6 ? 2 : 0);
    if (strcmp(port, strncasecmp(origin, "https:", 6) == 0 ? ":443" : ":80") == 0)
        return false;
    return port[0] == '\0' || (port[0] == ':' && port[1] > '0' && port[1 + strspn(port + 1, "0123456789")] == '\0');
}
