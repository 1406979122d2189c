/* Parser of the file .hosts.erlang, which lists hosts as Erlang terms, each ended by a dot. No I/O.
 *
 *    'db1.example.com'.      % in single or double quotes
 *    localhost.              % or a bare atom: a lowercase letter, then letters, digits, _ and @
 *
 * Whitespace and % comments separate tokens, and must follow a dot unless the file ends there. A host may contain only
 * letters, digits and - . _ : so Erlang's escape sequences are rejected. It counts lines for error messages. */
#include "net/discovery/hosts_file.h"

#include <string.h>

#include <mesh/error.h>

#include "base/util/bytes.h"
#include "base/util/utf8.h"

struct hosts_file_reader {
    const char *at, *end;
    size_t line;
};

bool hosts_file_valid(mesh_bytes text)
{
    const char *p = text.data;
    for (size_t i = 0; i < text.len; i++)
        if (!utf8_is_ascii_alnum(p[i]) && p[i] != '-' && p[i] != '.' && p[i] != '_' && p[i] != ':')
            return false;
    return text.len > 0 && text.len <= HOST_MAX_BYTES;
}

/* Skips whitespace and comments. */
static void hosts_file_skip_space(struct hosts_file_reader *c)
{
    bool comment = false;
    for (; c->at < c->end && (comment || *c->at == '%' || utf8_is_space(*c->at)); c->at++) {
        comment = (comment || *c->at == '%') && *c->at != '\n';
        c->line += *c->at == '\n';
    }
}

/* Consumes a bare or quoted host. Returns false for anything else. */
static bool hosts_file_take_host(struct hosts_file_reader *c, mesh_bytes *host)
{
    const char quote = *c->at;
    const char *p = c->at;
    if (quote == '\'' || quote == '"') {
        const char *close = memchr(p + 1, quote, (size_t)(c->end - p - 1));
        if (close == NULL)
            return false;
        *host = (mesh_bytes){p + 1, (size_t)(close - p - 1)};
        c->at = close + 1;
        return hosts_file_valid(*host);
    }
    if (*p < 'a' || *p > 'z')
        return false;
    while (p < c->end && (utf8_is_ascii_alnum(*p) || *p == '_' || *p == '@'))
        p++;
    *host = (mesh_bytes){c->at, (size_t)(p - c->at)};
    c->at = p;
    return hosts_file_valid(*host);
}

/* Consumes the dot that ends a term. */
static bool hosts_file_take_dot(struct hosts_file_reader *c)
{
    hosts_file_skip_space(c);
    if (c->at == c->end || *c->at != '.')
        return false;
    c->at++;
    return c->at == c->end || utf8_is_space(*c->at) || *c->at == '%';
}

static bool hosts_file_listed(const mesh_bytes *hosts, size_t count, mesh_bytes host)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_equal(hosts[i], host))
            return true;
    return false;
}

/* Parses the whole text. Returns NULL, or a description of the expected input. */
static const char *hosts_file_read(struct hosts_file_reader *c, mesh_bytes hosts[HOSTS_MAX], size_t *count)
{
    mesh_bytes host;
    for (hosts_file_skip_space(c); c->at < c->end; hosts_file_skip_space(c)) {
        if (!hosts_file_take_host(c, &host))
            return "a host in single quotes, such as 'db1.example.com'.";
        if (!hosts_file_take_dot(c))
            return "a dot after the host, and whitespace after the dot";
        if (hosts_file_listed(hosts, *count, host))
            continue;
        if (*count == HOSTS_MAX)
            return "at most 128 hosts";
        hosts[(*count)++] = host;
    }
    return *count == 0 ? "at least one host" : NULL;
}

int hosts_file_parse(mesh_bytes text, mesh_bytes hosts[HOSTS_MAX], size_t *count, size_t *line, const char **expected)
{
    const char *start = text.len > 0 ? text.data : "";
    struct hosts_file_reader c = {start, start + text.len, 1};
    size_t found = 0;
    const char *missing = text.len > HOSTS_FILE_MAX_BYTES ? "at most 65536 bytes" : hosts_file_read(&c, hosts, &found);
    if (missing != NULL) {
        *line = c.line;
        *expected = missing;
        return MESH_EINVAL;
    }
    *count = found;
    return MESH_OK;
}
