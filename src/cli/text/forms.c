#include "cli/text/forms.h"

#include <arpa/inet.h>
#include <string.h>

#include "cli/text/spelling.h"
#include "cli/text/words.h"
#include "http/endpoint.h"

bool form_is_text(const char *text, size_t len)
{
    int width;
    if (len == 0 || len > FORM_TEXT_MAX_BYTES)
        return false;
    for (size_t at = 0; at < len;) {
        at += words_character(text + at, len - at, &width);
        if (width < 0)
            return false;
    }
    return true;
}

static size_t form_alive_length(const char *text, size_t len)
{
    size_t n = 0;
    while (n < len && (('0' <= text[n] && text[n] <= '9') || ('a' <= text[n] && text[n] <= 'z') ||
                       ('A' <= text[n] && text[n] <= 'Z') || text[n] == '_' || text[n] == '-'))
        n++;
    return n;
}

/* The number of an address. family: AF_INET or AF_INET6. */
static bool form_is_address(int family, const char *text, size_t len)
{
    char address[INET6_ADDRSTRLEN];
    struct in6_addr parsed; /* the larger of the two */
    if (len >= sizeof address)
        return false;
    memcpy(address, text, len);
    address[len] = '\0';
    return inet_pton(family, address, &parsed) == 1;
}

static bool form_is_ipv4(const char *text, size_t len)
{
    return form_is_address(AF_INET, text, len);
}

static bool form_is_ipv6(const char *text, size_t len)
{
    return form_is_address(AF_INET6, text, len);
}

/* What erl takes: letters, digits, _ and - before the @; behind it anything but spaces. Colons are those of an IPv6
 * address, which may have a zone: a port is no part of a name. */
static bool form_is_node(const char *text, size_t len, bool host_needed)
{
    const size_t alive = form_alive_length(text, len);
    if (alive == 0 || len > FORM_NAME_MAX_BYTES)
        return false;
    if (alive == len)
        return !host_needed;
    const char *host = text + alive + 1;
    const size_t rest = len - alive - 1;
    const char *zone = rest > 0 ? memchr(host, '%', rest) : NULL;
    if (text[alive] != '@' || rest == 0 || memchr(host, '@', rest) != NULL || memchr(host, ' ', rest) != NULL)
        return false;
    return memchr(host, ':', rest) == NULL || form_is_ipv6(host, zone != NULL ? (size_t)(zone - host) : rest);
}

void form_plain_address(const char **text, size_t *len)
{
    static const char loopback[] = "127.0.0.1";
    if (spelling_is(*text, *len, "localhost")) {
        *text = loopback;
        *len = sizeof loopback - 1;
    } else if (*len > 2 && (*text)[0] == '[' && (*text)[*len - 1] == ']' && form_is_ipv6(*text + 1, *len - 2)) {
        ++*text;
        *len -= 2;
    }
}

/* One label of a name in DNS: letters, digits, _ and -. */
static bool form_is_label(const char *text, size_t len)
{
    return len > 0 && len <= 63 && form_alive_length(text, len) == len;
}

static bool form_is_domain(const char *text, size_t len)
{
    size_t at = 0;
    bool good = len <= 253;
    while (good && at < len) {
        const char *dot = memchr(text + at, '.', len - at);
        size_t end = dot != NULL ? (size_t)(dot - text) : len;
        good = form_is_label(text + at, end - at);
        at = end + 1;
    }
    return good;
}

static bool form_is_server(const char *text, size_t len)
{
    uint64_t port;
    size_t end = len; /* of the address, with its brackets */
    while (end > 0 && text[end - 1] != ':')
        end--;
    if (form_is_ipv4(text, len) || form_is_ipv6(text, len))
        return true;
    if (end < 2 || len - end > 5 || !spelling_digits(text + end, len - end, &port) || port < 1 || port > 65535)
        return false;
    end--;
    return form_is_ipv4(text, end) || (text[0] == '[' && text[end - 1] == ']' && form_is_ipv6(text + 1, end - 2));
}

static bool form_is_cookie(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (text[i] < ' ' || text[i] > '~')
            return false;
    return len <= FORM_NAME_MAX_BYTES;
}

static bool form_is_endpoint(const char *text, size_t len)
{
    struct endpoint endpoint;
    return endpoint_parse(text, len, &endpoint);
}

/* A name has no = in it, a capability may have. */
static bool form_is_right(const char *text, size_t len)
{
    const char *at = memrchr(text, '=', len);
    return at != NULL && at > text && at < text + len - 1;
}

/* A name in DNS or an address, with or without a port. */
static bool form_is_authority(const char *text, size_t len)
{
    uint64_t port = 1;
    const char *colon = len > 0 && text[len - 1] != ']' ? memrchr(text, ':', len) : NULL;
    const size_t host = colon != NULL ? (size_t)(colon - text) : len;
    if (host == 0 || (colon != NULL && !spelling_digits(colon + 1, len - host - 1, &port)) || port < 1 || port > 65535)
        return false;
    return text[0] == '[' ? text[host - 1] == ']' && form_is_ipv6(text + 1, host - 2) : form_is_domain(text, host);
}

static bool form_is_url(const char *text, size_t len)
{
    const char *slashes = memmem(text, len, "://", 3), *end = text + len;
    if (slashes == NULL || memchr(text, ' ', len) != NULL)
        return false;
    const size_t scheme = (size_t)(slashes - text);
    const char *host = slashes + 3, *path = memchr(host, '/', (size_t)(end - host));
    return (spelling_is(text, scheme, "http") || spelling_is(text, scheme, "https")) &&
           form_is_authority(host, (size_t)((path != NULL ? path : end) - host));
}

static bool form_is_header(const char *text, size_t len)
{
    const size_t name = form_alive_length(text, len);
    return name > 0 && name + 1 < len && text[name] == ':';
}

bool form_fits(enum setting_form form, const char *text, size_t len)
{
    if (!form_is_text(text, len))
        return false;
    switch (form) {
    case FORM_HALF:
        return form_is_node(text, len, false);
    case FORM_FULL:
        return form_is_node(text, len, true);
    case FORM_IPV4:
        return form_is_ipv4(text, len);
    case FORM_ADDRESS:
        return form_is_ipv4(text, len) || form_is_ipv6(text, len);
    case FORM_LABEL:
        return form_is_label(text, len);
    case FORM_DOMAIN:
        return form_is_domain(text, len);
    case FORM_SERVER:
        return form_is_server(text, len);
    case FORM_COOKIE:
        return form_is_cookie(text, len);
    case FORM_ENDPOINT:
        return form_is_endpoint(text, len);
    case FORM_RIGHT:
        return form_is_right(text, len);
    case FORM_URL:
        return form_is_url(text, len);
    case FORM_HEADER:
        return form_is_header(text, len);
    default:
        return true;
    }
}

const char *form_expected(enum setting_form form)
{
    switch (form) {
    case FORM_HALF:
        return "NAME or NAME@HOST, with letters, digits, _ and - in NAME";
    case FORM_FULL:
        return "the full name of a node, NAME@HOST";
    case FORM_IPV4:
        return "an IPv4 address";
    case FORM_ADDRESS:
        return "an IPv4 or IPv6 address";
    case FORM_LABEL:
        return "1 to 63 letters, digits, - and _";
    case FORM_DOMAIN:
        return "a name in DNS such as game.example.com";
    case FORM_SERVER:
        return "ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT";
    case FORM_COOKIE:
        return "1 to 255 printable characters of ASCII";
    case FORM_ENDPOINT:
        return "an address and a port, such as 127.0.0.1:8080 or [::1]:8080";
    case FORM_RIGHT:
        return "CAPABILITY=NAME, with a name in certificates";
    case FORM_URL:
        return "a URL without a user, such as http://127.0.0.1:4318";
    case FORM_HEADER:
        return "a header of HTTP, NAME: VALUE";
    default:
        return "a text without control characters";
    }
}
