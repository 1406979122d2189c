/* Routing table that maps HTTP paths under /admin/ to functions of mesh_admin and their arguments. */
#include "gateway/routes/admin_route.h"

#include <stdlib.h>
#include <string.h>

#include <mesh/find.h>
#include <mesh/node.h>
#include <mesh/pattern.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/utf8.h"
#include "gateway/http/head.h"

enum {
    ADMIN_ROUTE_SEGMENTS_MAX = 7,
    ADMIN_ROUTE_LIMIT_MAX = 1000,
    ADMIN_ROUTE_TAGGED_ROWS = 50,
    ADMIN_ROUTE_FORGET_MS = 5000,
    ADMIN_ROUTE_SECONDS_MAX = 3600
};

static const char admin_route_root[] = "/admin/";

static const struct admin_route admin_routes[] = {
    {"findings", "/admin/findings", "", 0, ADMIN_ROUTE_SURVEY, false},
    {"vitals", "/admin/vitals", "", 0, ADMIN_ROUTE_ALL, false},
    {"info", "/admin/info", "", 0, ADMIN_ROUTE_ALL, false},
    {"stats", "/admin/stats", "", 0, ADMIN_ROUTE_ALL, false},
    {"health", "/admin/health", "", 0, ADMIN_ROUTE_ALL, false},
    {"busy", "/admin/busy", "", 0, ADMIN_ROUTE_ALL, false},
    {"waits", "/admin/waits", "", 0, ADMIN_ROUTE_ALL, false},
    {"moves", "/admin/moves", "", 0, ADMIN_ROUTE_ALL, false},
    {"history", "/admin/history/SECONDS, 1 to 3600", "s", 1, ADMIN_ROUTE_ALL, false},
    {"log", "/admin/log/SECONDS, or 0 for all", "u", 1, ADMIN_ROUTE_ALL, false},
    {"crashing", "/admin/crashing", "", 0, ADMIN_ROUTE_ALL, false},
    {"crashes", "/admin/crashes", "", 0, ADMIN_ROUTE_ALL, false},
    {"hot_ids", "/admin/hot_ids", "", 0, ADMIN_ROUTE_ALL, false},
    {"modules", "/admin/modules", "", 0, ADMIN_ROUTE_ALL, false},
    {"builds", "/admin/builds", "", 0, ADMIN_ROUTE_ALL, false},
    {"letter_counts", "/admin/letter_counts", "", 0, ADMIN_ROUTE_WALK, false},
    {"largest_tables", "/admin/largest_tables", "", 0, ADMIN_ROUTE_WALK, false},
    {"quarantined", "/admin/quarantined", "", 0, ADMIN_ROUTE_ALL, false},
    {"find", "/admin/find/PREFIX", "p", 1, ADMIN_ROUTE_WALK, false},
    {"largest", "/admin/largest/PART, from 0", "u", 1, ADMIN_ROUTE_WALK, false},
    {"capabilities", "/admin/capabilities", "", 0, ADMIN_ROUTE_ONE, false},
    {"ring", "/admin/ring/CAPABILITY", "c", 1, ADMIN_ROUTE_ONE, false},
    {"leave", "/admin/leave/CAPABILITY/NODE", "cn", 2, ADMIN_ROUTE_ONE, false},
    {"ids", "/admin/ids/CAPABILITY/PREFIX, plus /MODULE/ID of the last result for the next page", "cpmi", 2,
     ADMIN_ROUTE_SERVING, false},
    {"tagged", "/admin/tagged/CAPABILITY/MODULE/TAG/VALUE, plus /NEXT of the last result for the next page", "cmtkk", 4,
     ADMIN_ROUTE_SERVING, false},
    {"show", "/admin/show/CAPABILITY/MODULE/ID", "cmi", 3, ADMIN_ROUTE_HOME, false},
    {"table",
     "/admin/table/CAPABILITY/MODULE/ID/TABLE/ascending or descending/LIMIT, 1 to 1000, plus /KEY to begin there",
     "cmitolk", 6, ADMIN_ROUTE_SERVING, false},
    {"look", "/admin/look/CAPABILITY/MODULE/ID", "cmi", 3, ADMIN_ROUTE_HOME, false},
    {"stop", "/admin/stop/CAPABILITY/MODULE/ID", "cmi", 3, ADMIN_ROUTE_HOME, true},
    {"sleep", "/admin/sleep/CAPABILITY/MODULE/ID", "cmi", 3, ADMIN_ROUTE_HOME, true},
    {"forget", "/admin/forget/CAPABILITY/MODULE/ID", "cmi", 3, ADMIN_ROUTE_SERVING, true},
};

/* Returns the path after "/admin/FUNCTION" ("" or "/..."), or NULL if the path has another prefix. */
static const char *admin_route_rest(const char *path, const char *function)
{
    const size_t root = sizeof admin_route_root - 1, len = strlen(function);
    if (strncmp(path, admin_route_root, root) != 0 || strncmp(path + root, function, len) != 0)
        return NULL;
    const char *rest = path + root + len;
    return *rest == '\0' || *rest == '/' ? rest : NULL;
}

const struct admin_route *admin_route_find(const char *path)
{
    for (size_t i = 0; i < sizeof admin_routes / sizeof admin_routes[0]; i++)
        if (admin_route_rest(path, admin_routes[i].function) != NULL)
            return &admin_routes[i];
    return NULL;
}

/* ---- Arguments ---- */

/* Parses one to five digits. Returns UINT32_MAX for any other text. */
static uint32_t admin_route_number(mesh_bytes text)
{
    uint64_t number;
    return text.len <= 5 && utf8_parse_digits(text.data, text.len, &number) ? (uint32_t)number : UINT32_MAX;
}

static bool admin_route_is_dots(const char *segment)
{
    const size_t len = strcspn(segment, "/");
    return len >= 2 && len <= 3 && memcmp(segment, "=..", len) == 0;
}

static int admin_route_check(char kind, mesh_bytes segment)
{
    const uint32_t number = admin_route_number(segment);
    if (kind == 's')
        return number > 0 && number <= ADMIN_ROUTE_SECONDS_MAX ? MESH_OK : MESH_ENOMATCH;
    if (kind == 'u')
        return number != UINT32_MAX ? MESH_OK : MESH_ENOMATCH;
    if (kind == 'l')
        return number > 0 && number <= ADMIN_ROUTE_LIMIT_MAX ? MESH_OK : MESH_ENOMATCH;
    if (kind == 'o')
        return bytes_equal_text(segment, "ascending") || bytes_equal_text(segment, "descending") ? MESH_OK
                                                                                                 : MESH_ENOMATCH;
    if (kind == 'k')
        return MESH_OK;
    if (kind == 'i' || kind == 'p')
        return segment.len <= MESH_ID_MAX && (kind == 'p' || segment.len > 0) ? MESH_OK : MESH_EBADID;
    const bool good = segment.len > 0 && segment.len < MESH_NAME_SIZE && memchr(segment.data, 0, segment.len) == NULL;
    return good ? MESH_OK : MESH_EBADNAME;
}

/* Splits "/a/b" into decoded segments. They point into `bytes`, which must hold strlen(rest) bytes. */
static int admin_route_split(const struct admin_route *q, const char *rest, uint8_t *bytes, mesh_bytes *segments,
                             uint32_t *count)
{
    const uint32_t max = (uint32_t)strlen(q->segments);
    for (*count = 0; *rest == '/'; ++*count) {
        rest += admin_route_is_dots(rest + 1) ? 2 : 1;
        const size_t len = strcspn(rest, "/");
        size_t decoded;
        if (*count == max)
            return MESH_ENOMATCH;
        int rc = head_decode(rest, len, bytes, len, &decoded);
        segments[*count] = (mesh_bytes){bytes, decoded};
        rc = rc ? rc : admin_route_check(q->segments[*count], segments[*count]);
        if (rc != MESH_OK)
            return rc;
        bytes += decoded;
        rest += len;
    }
    return *count == q->min_segments || *count == max ? MESH_OK : MESH_ENOMATCH;
}

static int admin_route_put_table(const mesh_bytes *s, bool has_from, mesh_buf *args)
{
    const bool reverse = bytes_equal_text(s[4], "descending");
    const uint32_t limit = admin_route_number(s[5]);
    return has_from ? mesh_build(args, "[~b, ~b, ~b, ~b, ~o, ~u, ~b]", s[0], s[1], s[2], s[3], reverse, limit, s[6])
                    : mesh_build(args, "[~b, ~b, ~b, ~b, ~o, ~u, nil]", s[0], s[1], s[2], s[3], reverse, limit);
}

static int admin_route_put_tagged(const mesh_bytes *s, bool has_cursor, mesh_buf *args)
{
    LOCAL_BUF(value);
    LOCAL_BUF(cursor);
    int rc = mesh_key_parse(s[3], &value);
    rc = rc == MESH_OK || rc == MESH_ENOMEM ? rc : MESH_EBADTERM;
    rc = rc ? rc : has_cursor ? mesh_put_binary(&cursor, s[4]) : mesh_put_nil(&cursor);
    return rc ? rc
              : mesh_build(args, "[%{capability: ~b, module: ~b, tag: ~b, equal: ~b, limit: ~u, cursor: ~t}]", s[0],
                           s[1], s[2], mesh_buf_bytes(&value), (uint32_t)ADMIN_ROUTE_TAGGED_ROWS,
                           mesh_buf_term(&cursor));
}

/* Encodes the arguments as mesh_admin expects them (node/admin/functions.h). */
static int admin_route_put(const struct admin_route *q, const mesh_bytes *s, uint32_t count, mesh_buf *args)
{
    if (strcmp(q->function, "ids") == 0)
        return count == q->min_segments ? mesh_build(args, "[~b, ~b, nil]", s[0], s[1])
                                        : mesh_build(args, "[~b, ~b, {~b, ~b}]", s[0], s[1], s[2], s[3]);
    if (strcmp(q->function, "tagged") == 0)
        return admin_route_put_tagged(s, count > q->min_segments, args);
    if (strcmp(q->function, "table") == 0)
        return admin_route_put_table(s, count > q->min_segments, args);
    if (strcmp(q->function, "forget") == 0)
        return mesh_build(args, "[~b, ~b, ~b, ~u]", s[0], s[1], s[2], (uint32_t)ADMIN_ROUTE_FORGET_MS);
    if (q->segments[0] == 's' || q->segments[0] == 'u')
        return mesh_build(args, "[~u]", admin_route_number(s[0]));
    LOCAL_ITEMS(texts);
    for (uint32_t i = 0; i < count; i++)
        ITEMS_ADD(&texts, "~b", s[i]);
    return items_finish(&texts, args);
}

int admin_route_parse(const struct admin_route *route, const char *path, mesh_buf *args)
{
    mesh_bytes segments[ADMIN_ROUTE_SEGMENTS_MAX] = {{NULL, 0}};
    uint32_t count;
    const char *rest = admin_route_rest(path, route->function);
    uint8_t *bytes = malloc(strlen(rest) + 1);
    if (bytes == NULL)
        return MESH_ENOMEM;
    int rc = admin_route_split(route, rest, bytes, segments, &count);
    rc = rc ? rc : admin_route_put(route, segments, count, args);
    free(bytes);
    return rc;
}
