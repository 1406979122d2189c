/* Parsers for the path and headers of an HTTP request. */
#include "gateway/http/head.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

#include <mesh/call.h>

#include "base/util/bytes.h"
#include "base/util/utf8.h"
#include "base/web/web_text.h"

/* ---- Paths ---- */

int head_decode(const char *text, size_t len, uint8_t *out, size_t size, size_t *out_len)
{
    size_t n = 0;
    for (size_t i = 0; i < len; i++) {
        const int byte = text[i] == '%' ? web_text_unescape(text + i, len - i) : (unsigned char)text[i];
        if (byte < 0)
            return MESH_EINVAL;
        i += text[i] == '%' ? 2 : 0;
        if (n == size)
            return MESH_ETOOBIG;
        out[n++] = (uint8_t)byte;
    }
    *out_len = n;
    return MESH_OK;
}

static int http_head_decode_name(const char *text, size_t len, char out[HEAD_NAME_SIZE])
{
    size_t out_len;
    int rc = head_decode(text, len, (uint8_t *)out, HEAD_NAME_SIZE - 1, &out_len);
    if (rc != MESH_OK)
        return rc == MESH_EINVAL ? rc : MESH_EBADNAME;
    out[out_len] = '\0';
    return out_len > 0 && memchr(out, '\0', out_len) == NULL ? MESH_OK : MESH_EBADNAME;
}

static int http_head_decode_id(const char *text, size_t len, struct target *out)
{
    int rc = head_decode(text, len, out->id, sizeof out->id, &out->id_len);
    if (rc != MESH_OK)
        return rc == MESH_EINVAL ? rc : MESH_EBADID;
    return out->id_len > 0 ? MESH_OK : MESH_EBADID;
}

int target_parse_process(const char *path, size_t len, enum target_kind kind, struct target *out)
{
    const char *end = path + len, *module = memchr(path, '/', len);
    const char *id = module != NULL ? memchr(module + 1, '/', (size_t)(end - module - 1)) : NULL;
    out->kind = TARGET_NONE;
    if (id == NULL || memchr(id + 1, '/', (size_t)(end - id - 1)) != NULL)
        return MESH_OK;
    int rc = http_head_decode_name(path, (size_t)(module - path), out->capability);
    if (rc == MESH_OK)
        rc = http_head_decode_name(module + 1, (size_t)(id - module - 1), out->module);
    if (rc == MESH_OK)
        rc = http_head_decode_id(id + 1, (size_t)(end - id - 1), out);
    out->kind = kind;
    return rc;
}

/* Parses CAPABILITY/MODULE/TAG. */
static int http_head_parse_tag(const char *path, struct target *out)
{
    const int rc = target_parse_process(path, strlen(path), TARGET_FIND, out);
    const bool is_bad = rc == MESH_OK && out->kind == TARGET_FIND &&
                        (out->id_len >= MESH_NAME_SIZE || memchr(out->id, '\0', out->id_len) != NULL);
    return is_bad || rc == MESH_EBADID ? MESH_EBADNAME : rc;
}

/* Parses CAPABILITY/MODULE/ID, with or without /METHOD. */
static int http_head_parse_call(const char *path, enum target_kind kind, struct target *out)
{
    const char *last = strrchr(path, '/');
    int rc = target_parse_process(path, strlen(path), kind, out);
    out->method[0] = '\0';
    if (out->kind != TARGET_NONE || last == NULL || last[1] == '\0')
        return rc;
    rc = target_parse_process(path, (size_t)(last - path), kind, out);
    return rc != MESH_OK || out->kind == TARGET_NONE ? rc
                                                     : http_head_decode_name(last + 1, strlen(last + 1), out->method);
}

int target_parse(const char *path, struct target *out)
{
    static const struct {
        const char *path;
        enum target_kind kind;
    } plain[] = {{"/openapi.json", TARGET_OPENAPI},
                 {"/metrics", TARGET_METRICS},
                 {"/stats", TARGET_STATS},
                 {"/health", TARGET_HEALTH},
                 {"/live", TARGET_LIVE}};
    if (strncmp(path, "/call/", 6) == 0)
        return http_head_parse_call(path + 6, TARGET_CALL, out);
    if (strncmp(path, "/cast/", 6) == 0)
        return http_head_parse_call(path + 6, TARGET_CAST, out);
    out->kind = TARGET_NONE;
    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++)
        if (strcmp(path, plain[i].path) == 0)
            out->kind = plain[i].kind;
    return strncmp(path, "/find/", 6) == 0 ? http_head_parse_tag(path + 6, out) : MESH_OK;
}

bool head_asks_plain(const char *query)
{
    for (mesh_bytes rest = mesh_str(query); rest.len > 0;)
        if (bytes_equal_text(web_text_until(&rest, "&"), "json=plain"))
            return true;
    return false;
}

/* ---- Headers ---- */

bool head_number(const char *text, uint32_t max, uint32_t *number)
{
    const size_t len = strlen(text);
    uint64_t value;
    if (len > 7 || !utf8_parse_digits(text, len, &value) || value == 0 || value > max)
        return false;
    *number = (uint32_t)value;
    return true;
}

bool head_timeout(const char *value, uint32_t *ms)
{
    *ms = 0;
    return value == NULL || head_number(value, HEAD_MAX_TIMEOUT_MS, ms);
}

bool head_key(const char *value, mesh_bytes *key)
{
    const size_t len = strlen(value);
    size_t trimmed = len;
    while (trimmed > 0 && (value[trimmed - 1] == ' ' || value[trimmed - 1] == '\t'))
        trimmed--;
    const bool keeps_spaces = len <= MESH_KEY_MAX && strchr(value + trimmed, '\t') == NULL;
    *key = (mesh_bytes){value, keeps_spaces ? len : trimmed};
    return trimmed > 0 && trimmed <= MESH_KEY_MAX;
}

bool head_is_json(const char *value)
{
    static const char type[] = "application/", suffix[] = "+json";
    if (value == NULL || strncasecmp(value, type, sizeof type - 1) != 0)
        return false;
    const char *subtype = value + sizeof type - 1;
    const size_t len = strcspn(subtype, " \t;,"), suffix_len = sizeof suffix - 1;
    const char *rest = subtype + len + strspn(subtype + len, " \t");
    return (*rest == '\0' || *rest == ';') &&
           (len > suffix_len ? strncasecmp(subtype + len - suffix_len, suffix, suffix_len) == 0
                             : len == suffix_len - 1 && strncasecmp(subtype, suffix + 1, len) == 0);
}

bool head_is_plain(const char *value)
{
    return value == NULL || value[0] == '\0' || strcasecmp(value, "identity") == 0;
}

bool head_is_local(const char *host)
{
    char name[INET6_ADDRSTRLEN + 1];
    struct in6_addr address;
    if (host == NULL)
        return false;
    const bool v6 = host[0] == '[';
    const char *begin = host + v6;
    size_t len = strcspn(begin, v6 ? "]" : ":");
    const char *rest = begin + len + (v6 && begin[len] == ']');
    if (len >= sizeof name ||
        (rest[0] != '\0' && (rest[0] != ':' || strspn(rest + 1, "0123456789") != strlen(rest + 1))))
        return false;
    bytes_to_text(name, (mesh_bytes){begin, len});
    return v6 ? begin[len] == ']' && inet_pton(AF_INET6, name, &address) == 1
              : strcasecmp(name, "localhost") == 0 || inet_pton(AF_INET, name, &address) == 1;
}

bool head_is_named(const char *host, const char *const *names, size_t count)
{
    const size_t len = host != NULL ? strcspn(host, ":") : 0;
    bool found = false;
    for (size_t i = 0; i < count && len > 0 && !found; i++)
        found = strlen(names[i]) == len && strncasecmp(host, names[i], len) == 0;
    return found;
}
