/* URLs and discovery: see oidc.h. The checks accept only spellings that every parser of URLs reads alike. */
#include "gateway/ports/oidc.h"

#include <arpa/inet.h>

#include "base/json/convert.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "gateway/ports/jwt_claims.h"

static bool oidc_is_https(const char *url)
{
    return strncmp(url, "https://", 8) == 0;
}

/* Returns the text after the scheme, or "" for other schemes. */
static const char *oidc_host_of(const char *url)
{
    return oidc_is_https(url) ? url + 8 : strncmp(url, "http://", 7) == 0 ? url + 7 : "";
}

bool oidc_is_loopback_url(const char *url)
{
    const char *host = oidc_host_of(url);
    const size_t len = strncmp(host, "[::1]", 5) == 0 ? 5 : strcspn(host, ":/");
    const char *path = host + len + (host[len] == ':' ? 1 + strspn(host + len + 1, "0123456789") : 0);
    char name[INET_ADDRSTRLEN];
    uint8_t address[4];
    if (len >= sizeof name || (*path != '\0' && *path != '/'))
        return false;
    bytes_to_text(name, (mesh_bytes){host, len});
    return strcmp(name, "localhost") == 0 || strcmp(name, "[::1]") == 0 ||
           (inet_pton(AF_INET, name, address) == 1 && address[0] == 127);
}

bool oidc_is_safe_url(const char *url)
{
    const char *host = oidc_host_of(url);
    const size_t len = strcspn(host, "/?#");
    for (const char *at = url; *at != '\0'; at++)
        if (*at <= ' ' || *at > '~')
            return false;
    return strlen(url) < OIDC_URL_SIZE && len > 0 && memchr(host, '@', len) == NULL &&
           (oidc_is_https(url) || oidc_is_loopback_url(url));
}

const char *oidc_read_discovery(mesh_bytes json, const char *issuer, char key_url[OIDC_URL_SIZE])
{
    char url[OIDC_URL_SIZE] = "";
    mesh_reason ignored;
    LOCAL_BUF(document);
    if (convert_read_plain(json, &document, &ignored) != MESH_OK)
        return "expected valid JSON";
    if (!bytes_equal_text(jwt_claims_text(mesh_buf_term(&document), "issuer"), issuer))
        return "its issuer is not exactly jwt-issuer; a final / counts";
    const mesh_bytes given = jwt_claims_text(mesh_buf_term(&document), "jwks_uri");
    if (given.len < sizeof url)
        bytes_to_text(url, given);
    if (strlen(url) != given.len || !oidc_is_safe_url(url) || (oidc_is_https(issuer) && !oidc_is_https(url)))
        return "expected an https URL as jwks_uri";
    bytes_to_text(key_url, given);
    return NULL;
}
