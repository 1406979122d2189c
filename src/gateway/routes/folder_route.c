/* The route /app/, which serves the files of a folder, so that a page under development has the origin of its socket.
 *
 * Each request reads its file on the loop thread, so a saved change shows at once. That does not suit production. No
 * segment of a path may begin with a dot, which excludes both the parent folder and hidden files. Symbolic links are
 * followed, because only the folder's owner can make them. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util/reason.h"
#include "gateway/routes/exchange.h"

#define FOLDER_ROUTE_PATH "/app"
#define FOLDER_ROUTE_INDEX "index.html"

enum {
    FOLDER_ROUTE_MAX_BYTES = 16 << 20,
    FOLDER_ROUTE_MAX_LOCATION_BYTES = 7 << 10, /* leaves room for the other headers in RESPONSE_MAX_HEADERS_BYTES */
};

bool folder_route_matches(const char *path)
{
    const size_t len = strlen(FOLDER_ROUTE_PATH);
    return strncmp(path, FOLDER_ROUTE_PATH, len) == 0 && (path[len] == '\0' || path[len] == '/');
}

bool folder_route_can_serve(const char *folder, mesh_reason *reason)
{
    const int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return reason_fail(reason, "%.256s: cannot serve this folder: %s", folder, strerror(errno));
    close(fd);
    return true;
}

const char *folder_route_type_of(const char *file, const char *otherwise)
{
    static const char *const types[][2] = {{".html", "text/html; charset=utf-8"},
                                           {".css", "text/css; charset=utf-8"},
                                           {".js", "text/javascript; charset=utf-8"},
                                           {".mjs", "text/javascript; charset=utf-8"},
                                           {".txt", "text/plain; charset=utf-8"},
                                           {".json", "application/json"},
                                           {".wasm", "application/wasm"},
                                           {".svg", "image/svg+xml"},
                                           {".png", "image/png"},
                                           {".jpg", "image/jpeg"},
                                           {".jpeg", "image/jpeg"},
                                           {".gif", "image/gif"},
                                           {".webp", "image/webp"},
                                           {".ico", "image/x-icon"},
                                           {".woff2", "font/woff2"}};
    const char *extension = strrchr(file, '.');
    for (size_t i = 0; extension != NULL && i < sizeof types / sizeof types[0]; i++)
        if (strcasecmp(extension, types[i][0]) == 0)
            return types[i][1];
    return otherwise;
}

/* Converts the part of a request's path that follows /app, and begins with a slash, to the path of a file. */
static bool folder_route_locate(const char *folder, const char *path, char file[PATH_MAX])
{
    char decoded[PATH_MAX];
    size_t len;
    if (head_decode(path, strlen(path), (uint8_t *)decoded, sizeof decoded - 1, &len) != MESH_OK)
        return false;
    decoded[len] = '\0';
    return strlen(decoded) == len && strstr(decoded, "/.") == NULL &&
           snprintf(file, PATH_MAX, "%s%s%s", folder, decoded, decoded[len - 1] == '/' ? FOLDER_ROUTE_INDEX : "") <
               PATH_MAX;
}

/* Errors: MESH_ENOMATCH (not a readable, regular file), MESH_ETOOBIG, MESH_ENOMEM, MESH_ESYSTEM (no descriptor). */
static int folder_route_read(const char *file, mesh_buf *content)
{
    char piece[16384];
    struct stat s;
    const int fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0)
        return errno == EMFILE || errno == ENFILE ? MESH_ESYSTEM : MESH_ENOMATCH;
    int rc = fstat(fd, &s) == 0 && S_ISREG(s.st_mode) ? MESH_OK : MESH_ENOMATCH;
    for (ssize_t len; rc == MESH_OK && (len = read(fd, piece, sizeof piece)) != 0;) {
        if (len < 0)
            rc = MESH_ENOMATCH;
        else if (content->len + (size_t)len > FOLDER_ROUTE_MAX_BYTES)
            rc = MESH_ETOOBIG;
        else
            rc = mesh_buf_append(content, piece, (size_t)len);
    }
    close(fd);
    return rc;
}

/* Redirects /app to /app/ with the same query, because the page's relative links need the slash. The parser of requests
 * admits no control character in a query, so it is safe in a header. */
static void folder_route_redirect(struct exchange *x)
{
    const char *query = x->request->query;
    char location[FOLDER_ROUTE_MAX_LOCATION_BYTES];
    assert(strpbrk(query, "\r\n") == NULL);
    if (snprintf(location, sizeof location, "Location: app/%s%s\r\n", query[0] != '\0' ? "?" : "", query) <
        (int)sizeof location) {
        exchange_respond(x, 307, "text/plain", location, mesh_str(""));
    } else {
        exchange_reject(x, 414, "HTTP_HEAD", "the query is too long for a redirect: use /app/ instead of /app");
        exchange_respond_refusal(x);
    }
}

void folder_route_run(struct exchange *x)
{
    static const char headers[] = "X-Content-Type-Options: nosniff\r\n"
                                  "Content-Security-Policy: frame-ancestors 'self'\r\n"
                                  "Cross-Origin-Resource-Policy: same-origin\r\n";
    const char *path = x->request->path + strlen(FOLDER_ROUTE_PATH);
    char file[PATH_MAX];
    if (path[0] == '\0') {
        folder_route_redirect(x);
        return;
    }
    const int rc =
        folder_route_locate(x->server->page_folder, path, file) ? folder_route_read(file, &x->json) : MESH_ENOMATCH;
    if (rc == MESH_OK) {
        exchange_respond(x, 200, folder_route_type_of(file, "application/octet-stream"), headers,
                         mesh_buf_bytes(&x->json));
    } else if (rc == MESH_ENOMATCH) {
        exchange_reject(x, 404, "HTTP_PATH", "the folder of --http-page has no such file");
        exchange_respond_refusal(x);
    } else {
        exchange_respond_error(x, rc, rc == MESH_ETOOBIG ? "the file is over 16 MiB" : NULL);
    }
}
