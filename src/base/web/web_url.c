/* Validation of the parts of a request: see web_url.h. */
#include "base/web/web_url.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/term/items.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"

enum { WEB_METHOD_MAX = 32 };

static bool web_is_among(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

/* Proxies and servers may decode a path several times, take a backslash for a slash, and end a segment at a semicolon.
 * So this decodes until no escape is left, and then looks for a segment "." or ".." by any of those rules. */
static bool web_url_has_dot_segment(const char *target, size_t target_len)
{
    char *path = must_calloc(target_len + 1, 1);
    size_t len = 0;
    bool found = false;
    for (size_t i = 0; i < target_len && target[i] != '?'; i++) {
        path[len++] = target[i];
        for (int byte; len >= 3 && (byte = web_text_unescape(path + len - 3, 3)) >= 0; len -= 2)
            path[len - 3] = (char)byte;
    }
    path[len] = '\0';
    for (size_t i = 0; i < len && !found; i++) {
        const size_t dots = web_is_among(path[i], "/\\") ? strspn(path + i + 1, ".") : 0;
        found = (dots == 1 || dots == 2) && (path[i + 1 + dots] == '\0' || web_is_among(path[i + 1 + dots], "/\\;?#"));
    }
    free(path);
    return found;
}

static const char *web_url_check_characters(mesh_bytes url)
{
    const char *text = url.data;
    if (url.len > WEB_URL_MAX)
        return "the URL is longer than 8192 bytes";
    for (size_t i = 0; i < url.len; i++) {
        if ((uint8_t)text[i] <= ' ' || (uint8_t)text[i] > '~' || text[i] == '\\')
            return "the URL has a space, a backslash, or a control or non-ASCII character; percent-encode it";
        if (text[i] == '#')
            return "the URL has a fragment; write a literal # as %23";
        if (text[i] == '%' && web_text_unescape(text + i, url.len - i) < 0)
            return "the URL has a % without two hexadecimal digits; write a literal % as %25";
    }
    return web_url_has_dot_segment(text, url.len) ? "the path has a segment . or .." : NULL;
}

const char *web_url_check_path(mesh_bytes path)
{
    if (path.len > 0 && (!bytes_have_prefix(path, "/") || bytes_have_prefix(path, "//")))
        return "the path must begin with a single /";
    return web_url_check_characters(path);
}

/* Rewrites "[ADDRESS]" in its shortest form. */
static bool web_url_read_ipv6(char host[WEB_HOST_SIZE], size_t len)
{
    struct in6_addr address;
    char shortest[INET6_ADDRSTRLEN];
    if (host[len - 1] != ']')
        return false;
    host[len - 1] = '\0';
    return inet_pton(AF_INET6, host + 1, &address) == 1 && inet_ntop(AF_INET6, &address, shortest, sizeof shortest) &&
           snprintf(host, WEB_HOST_SIZE, "[%s]", shortest) > 0;
}

static bool web_url_read_host(const char *text, size_t len, char host[WEB_HOST_SIZE])
{
    if (len == 0 || len >= WEB_HOST_SIZE)
        return false;
    size_t last_label = 0;
    for (size_t i = 0; i < len; i++) {
        host[i] = (char)web_text_lower((uint8_t)text[i]);
        last_label = i > 0 && text[i - 1] == '.' ? i : last_label;
    }
    host[len] = '\0';
    if (host[0] == '[')
        return web_url_read_ipv6(host, len);
    /* Resolvers read a name that ends in a number, such as 0x7f.1, as an address. Only a dotted quad is accepted. */
    const char *label = host + last_label;
    if (strncmp(label, "0x", 2) == 0 || strspn(label, "0123456789.") == strlen(label))
        return inet_pton(AF_INET, host, &(struct in_addr){0}) == 1;
    return strspn(host, "abcdefghijklmnopqrstuvwxyz0123456789-_.") == len && host[0] != '.' && !strstr(host, "..");
}

static const char *web_url_read_authority(const char *text, size_t len, struct web_url *url)
{
    if (memchr(text, '@', len) != NULL)
        return "the URL must not contain credentials";
    const char *colon = len > 0 && text[len - 1] != ']' ? memrchr(text, ':', len) : NULL;
    const size_t host_len = colon != NULL ? (size_t)(colon - text) : len;
    if (!web_url_read_host(text, host_len, url->host))
        return "the URL's host must be a DNS name, an IPv4 address with four decimal parts, or [an IPv6 address]";
    uint32_t port = colon != NULL ? 0 : url->port;
    for (size_t i = host_len + 1; i < len && port <= UINT16_MAX; i++)
        port = utf8_is_digit(text[i]) ? port * 10 + (uint32_t)(text[i] - '0') : UINT32_MAX;
    url->port = (uint16_t)port;
    return port >= 1 && port <= UINT16_MAX ? NULL : "the URL's port must be a number from 1 to 65535";
}

const char *web_url_parse(mesh_bytes text, struct web_url *url)
{
    const char *bytes = text.data;
    const bool is_https = text.len >= 8 && web_token_equal((mesh_bytes){bytes, 8}, mesh_str("https://"));
    if (!is_https && !(text.len >= 7 && web_token_equal((mesh_bytes){bytes, 7}, mesh_str("http://"))))
        return "the URL must begin with http:// or https://";
    const size_t start = is_https ? 8 : 7;
    size_t end = start;
    while (end < text.len && !web_is_among(bytes[end], "/?"))
        end++;
    struct web_url parsed = {is_https ? "https" : "http", "", is_https ? 443 : 80, {bytes + end, text.len - end}};
    const char *problem = web_url_check_characters(text);
    if (problem == NULL && (problem = web_url_read_authority(bytes + start, end - start, &parsed)) == NULL)
        *url = parsed;
    return problem;
}

/* ---- Methods and headers ---- */

bool web_is_token(mesh_bytes text)
{
    const char *bytes = text.data;
    for (size_t i = 0; i < text.len; i++)
        if (!utf8_is_ascii_alnum(bytes[i]) && !web_is_among(bytes[i], "!#$%&'*+-.^_`|~"))
            return false;
    return text.len > 0;
}

/* TRACE is refused because its response would repeat the request's credentials. */
const char *web_check_method(mesh_bytes method)
{
    if (!web_is_token(method) || method.len > WEB_METHOD_MAX)
        return "the method must be a word such as GET, of at most 32 characters";
    return web_token_equal(method, mesh_str("CONNECT")) || web_token_equal(method, mesh_str("TRACE"))
               ? "the methods CONNECT and TRACE are not allowed"
               : NULL;
}

const char *web_check_header_name(mesh_bytes name)
{
    static const char *const reserved[] = {
        "connection",          "content-length",   "expect", "host",    "http2-settings",    "keep-alive",
        "proxy-authorization", "proxy-connection", "te",     "trailer", "transfer-encoding", "upgrade"};
    for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++)
        if (web_token_equal(name, mesh_str(reserved[i])))
            return "it controls the connection, and cannot be set";
    return web_is_token(name) ? NULL : "its name must consist of letters, digits and !#$%&'*+-.^_`|~";
}

bool web_is_header_value(mesh_bytes value)
{
    const uint8_t *bytes = value.data;
    for (size_t i = 0; i < value.len; i++)
        if ((bytes[i] < ' ' && bytes[i] != '\t') || bytes[i] == 0x7F)
            return false;
    return true;
}

mesh_bytes web_find_header(mesh_term headers, const char *name)
{
    struct item_cursor at = items_of(headers);
    mesh_bytes key, value;
    for (mesh_term header; items_next(&at, &header);)
        if (mesh_match(header, "{~b, ~b}", &key, &value) == MESH_OK && web_token_equal(key, mesh_str(name)))
            return value;
    return (mesh_bytes){NULL, 0};
}
