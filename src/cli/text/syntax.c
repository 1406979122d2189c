/* Syntax validation for string settings. */
#include "cli/text/syntax.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/util/bytes.h"
#include "base/util/utf8.h"
#include "cli/text/scalar.h"
#include "cli/text/text.h"
#include "gateway/http/listen_address.h"
#include "gateway/ports/exposure.h"

bool syntax_is_text(const char *text, size_t len)
{
    int width;
    if (len == 0 || len > SYNTAX_TEXT_MAX_BYTES)
        return false;
    for (size_t at = 0; at < len;) {
        uint32_t c = 0;
        (void)utf8_read((const uint8_t *)text + at, len - at, &c);
        at += text_next_char(text + at, len - at, &width);
        if (width < 0 && (!utf8_is_invisible(c) || c == 0x2028 || c == 0x2029)) /* some writing systems need joiners */
            return false;
    }
    return true;
}

static size_t syntax_alive_length(const char *text, size_t len)
{
    size_t n = 0;
    while (n < len && (utf8_is_ascii_alnum(text[n]) || text[n] == '_' || text[n] == '-'))
        n++;
    return n;
}

/* Validates a numeric address. `family` is AF_INET or AF_INET6. */
static bool syntax_is_address(int family, const char *text, size_t len)
{
    char address[INET6_ADDRSTRLEN];
    struct in6_addr parsed; /* large enough for both families */
    if (len >= sizeof address)
        return false;
    bytes_to_text(address, (mesh_bytes){text, len});
    return inet_pton(family, address, &parsed) == 1;
}

static bool syntax_is_ipv4(const char *text, size_t len)
{
    return syntax_is_address(AF_INET, text, len);
}

static bool syntax_is_ipv6(const char *text, size_t len)
{
    return syntax_is_address(AF_INET6, text, len);
}

static bool syntax_is_ip(const char *text, size_t len)
{
    return syntax_is_ipv4(text, len) || syntax_is_ipv6(text, len);
}

/* Follows erl: letters, digits, _ and - before the @, and no spaces after it. A host with colons must be an IPv6
 * address, optionally with a zone; a port is not allowed. */
static bool syntax_is_node(const char *text, size_t len)
{
    const size_t alive = syntax_alive_length(text, len);
    if (alive == 0 || len > SYNTAX_NAME_MAX_BYTES)
        return false;
    if (alive == len)
        return true;
    const char *host = text + alive + 1;
    const size_t rest = len - alive - 1;
    const char *zone = rest > 0 ? memchr(host, '%', rest) : NULL;
    if (text[alive] != '@' || rest == 0 || memchr(host, '@', rest) != NULL || memchr(host, ' ', rest) != NULL)
        return false;
    return memchr(host, ':', rest) == NULL || syntax_is_ipv6(host, zone != NULL ? (size_t)(zone - host) : rest);
}

static bool syntax_is_full_node(const char *text, size_t len)
{
    return syntax_is_node(text, len) && memchr(text, '@', len) != NULL;
}

void syntax_normalize_address(const char **text, size_t *len)
{
    static const char loopback[] = "127.0.0.1";
    if (scalar_equals(*text, *len, "localhost")) {
        *text = loopback;
        *len = sizeof loopback - 1;
    } else if (*len > 2 && (*text)[0] == '[' && (*text)[*len - 1] == ']' && syntax_is_ipv6(*text + 1, *len - 2)) {
        ++*text;
        *len -= 2;
    }
}

static bool syntax_is_label(const char *text, size_t len)
{
    return len > 0 && len <= 63 && syntax_alive_length(text, len) == len;
}

static bool syntax_is_domain(const char *text, size_t len)
{
    size_t at = 0;
    bool good = len <= 253;
    while (good && at < len) {
        const char *dot = memchr(text + at, '.', len - at);
        size_t end = dot != NULL ? (size_t)(dot - text) : len;
        good = syntax_is_label(text + at, end - at);
        at = end + 1;
    }
    return good;
}

static bool syntax_is_service(const char *text, size_t len)
{
    static const char protocol[] = "._tcp.";
    const size_t port = syntax_alive_length(text, len);
    const bool has_port = text[0] == '_' && bytes_have_prefix((mesh_bytes){text + port, len - port}, protocol);
    const size_t prefix = has_port ? port + strlen(protocol) : 0;
    return syntax_is_label(text, port) && syntax_is_label(text + prefix, len - prefix);
}

static bool syntax_is_server(const char *text, size_t len)
{
    uint16_t port;
    size_t end = len; /* end of the address, including brackets */
    while (end > 0 && text[end - 1] != ':')
        end--;
    if (syntax_is_ip(text, len))
        return true;
    if (end < 2 || !utf8_parse_port(text + end, len - end, &port) || port == 0)
        return false;
    end--;
    return syntax_is_ipv4(text, end) || (text[0] == '[' && text[end - 1] == ']' && syntax_is_ipv6(text + 1, end - 2));
}

static bool syntax_is_cookie(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (text[i] < ' ' || text[i] > '~')
            return false;
    return len <= SYNTAX_NAME_MAX_BYTES;
}

static bool syntax_is_endpoint(const char *text, size_t len)
{
    struct listen_address endpoint;
    return listen_address_parse(text, len, &endpoint);
}

/* Splits at the last =, because only the capability may contain one. */
static bool syntax_is_permission(const char *text, size_t len)
{
    const char *at = memrchr(text, '=', len);
    return at != NULL && at > text && at < text + len - 1;
}

/* Validates a DNS name or address with an optional port. */
static bool syntax_is_authority(const char *text, size_t len)
{
    uint64_t port = 1;
    const char *colon = len > 0 && text[len - 1] != ']' ? memrchr(text, ':', len) : NULL;
    const size_t host = colon != NULL ? (size_t)(colon - text) : len;
    if (host == 0 || (colon != NULL && !utf8_parse_digits(colon + 1, len - host - 1, &port)) || port < 1 ||
        port > 65535)
        return false;
    return text[0] == '[' ? text[host - 1] == ']' && syntax_is_ipv6(text + 1, host - 2) : syntax_is_domain(text, host);
}

static bool syntax_is_url(const char *text, size_t len)
{
    const char *slashes = memmem(text, len, "://", 3), *end = text + len;
    if (slashes == NULL || memchr(text, ' ', len) != NULL)
        return false;
    const size_t scheme = (size_t)(slashes - text);
    const char *host = slashes + 3, *path = memchr(host, '/', (size_t)(end - host));
    return (scalar_equals(text, scheme, "http") || scalar_equals(text, scheme, "https")) &&
           syntax_is_authority(host, (size_t)((path != NULL ? path : end) - host));
}

static bool syntax_is_header(const char *text, size_t len)
{
    const size_t name = syntax_alive_length(text, len);
    return name > 0 && name + 1 < len && text[name] == ':';
}

static bool syntax_is_exposure(const char *text, size_t len)
{
    return exposure_parse((mesh_bytes){text, len}, &(struct exposure){0});
}

static bool syntax_is_origin(const char *text, size_t len)
{
    return exposure_is_origin((mesh_bytes){text, len});
}

static const struct {
    /* Gets only texts that syntax_is_text accepts. If it is NULL, all of those are valid. */
    bool (*accepts)(const char *text, size_t len);
    const char *expected;
} syntax_rules[] = {
    [SYNTAX_ANY] = {NULL, "a string without control characters"},
    [SYNTAX_PATH] = {NULL, "a string without control characters"},
    [SYNTAX_NODE] = {syntax_is_node, "NAME or NAME@HOST, with letters, digits, _ and - in NAME"},
    [SYNTAX_FULL_NODE] = {syntax_is_full_node, "a full node name, NAME@HOST"},
    [SYNTAX_IPV4] = {syntax_is_ipv4, "an IPv4 address"},
    [SYNTAX_ADDRESS] = {syntax_is_ip, "an IPv4 or IPv6 address"},
    [SYNTAX_LABEL] = {syntax_is_label, "1 to 63 letters, digits, - and _"},
    [SYNTAX_DOMAIN] = {syntax_is_domain, "a DNS name such as game.example.com"},
    [SYNTAX_SERVICE] = {syntax_is_service, "SERVICE or _PORT._tcp.SERVICE"},
    [SYNTAX_SERVER] = {syntax_is_server, "ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT"},
    [SYNTAX_COOKIE] = {syntax_is_cookie, "1 to 255 printable ASCII characters"},
    [SYNTAX_ENDPOINT] = {syntax_is_endpoint, "an address and a port, such as 127.0.0.1:8080 or [::1]:8080"},
    [SYNTAX_PERMISSION] = {syntax_is_permission, "CAPABILITY=NAME, where NAME is a name in a certificate"},
    [SYNTAX_URL] = {syntax_is_url, "a URL without credentials, such as http://127.0.0.1:4318"},
    [SYNTAX_HEADER] = {syntax_is_header, "an HTTP header, NAME: VALUE"},
    [SYNTAX_EXPOSURE] = {syntax_is_exposure, EXPOSURE_MODULE_SYNTAX},
    [SYNTAX_ORIGIN] = {syntax_is_origin, EXPOSURE_ORIGIN_SYNTAX},
};

bool syntax_is_valid(enum setting_syntax syntax, const char *text, size_t len)
{
    return syntax_is_text(text, len) &&
           (syntax_rules[syntax].accepts == NULL || syntax_rules[syntax].accepts(text, len));
}

const char *syntax_expected(enum setting_syntax syntax)
{
    return syntax_rules[syntax].expected;
}
