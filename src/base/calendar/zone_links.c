/* Parser of the links in tzdata.zi: see zone_links.h. */
#include "base/calendar/zone_links.h"

#include <string.h>
#include <strings.h>

#include "base/util/bytes.h"

struct zone_link {
    mesh_bytes line, target, name; /* the line includes its newline */
};

static bool zone_links_is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* Consumes and returns the next field of a line. The field is empty at the line's end, and at a comment. */
static mesh_bytes zone_links_take_field(mesh_bytes *line)
{
    const char *text = line->data;
    size_t begin = 0;
    while (begin < line->len && zone_links_is_space(text[begin]))
        begin++;
    size_t end = begin;
    while (end < line->len && !zone_links_is_space(text[end]) && text[end] != '#')
        end++;
    *line = (mesh_bytes){text + end, line->len - end};
    return (mesh_bytes){text + begin, end - begin};
}

/* Consumes the text up to and including its next Link line, and fills *link. Returns false if there is none. */
static bool zone_links_take(mesh_bytes *text, struct zone_link *link)
{
    for (const char *newline; text->len > 0 && (newline = memchr(text->data, '\n', text->len)) != NULL;) {
        mesh_bytes rest = link->line = (mesh_bytes){text->data, (size_t)(newline + 1 - (const char *)text->data)};
        *text = (mesh_bytes){newline + 1, text->len - rest.len};
        const mesh_bytes keyword = zone_links_take_field(&rest);
        link->target = zone_links_take_field(&rest);
        link->name = zone_links_take_field(&rest);
        if (link->name.len > 0 && keyword.len <= strlen("Link") && strncasecmp(keyword.data, "Link", keyword.len) == 0)
            return true;
    }
    return false;
}

size_t zone_links_extract(mesh_bytes text, char *out, size_t size)
{
    size_t len = 0;
    for (struct zone_link link; zone_links_take(&text, &link) && link.line.len <= size - len; len += link.line.len)
        memcpy(out + len, link.line.data, link.line.len);
    return len;
}

mesh_bytes zone_links_find(mesh_bytes text, mesh_bytes name)
{
    for (struct zone_link link; zone_links_take(&text, &link);)
        if (bytes_equal(link.name, name))
            return link.target;
    return mesh_str("");
}
