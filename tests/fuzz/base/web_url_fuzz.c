/* Fuzz target for the validation of URLs. An accepted path stays below its base, and libcurl finds the same host, port
 * and path in an accepted URL. The target opens no connection. */
#include <stdio.h>
#include <stdlib.h>

#include <curl/curl.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/web/web_url.h"
#include "fuzz/fuzz.h"

static void expect_part(CURLU *handle, CURLUPart part, mesh_bytes expected)
{
    char *found;
    if (curl_url_get(handle, part, &found, CURLU_DEFAULT_PORT) != 0 || !web_token_equal(mesh_str(found), expected))
        abort();
    curl_free(found);
}

static void compare_with_curl(const char *text, const struct web_url *url)
{
    char port[8];
    CURLU *handle = curl_url();
    const mesh_bytes path = {url->target.data, strcspn(url->target.data, "?")};
    snprintf(port, sizeof port, "%u", (unsigned)url->port);
    if (curl_url_set(handle, CURLUPART_URL, text, 0) != 0)
        abort();
    if (url->host[0] != '[') /* libcurl's spelling of an IPv6 address varies */
        expect_part(handle, CURLUPART_HOST, mesh_str(url->host));
    expect_part(handle, CURLUPART_PORT, mesh_str(port));
    expect_part(handle, CURLUPART_PATH, path.len > 0 ? path : mesh_str("/"));
    curl_url_cleanup(handle);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char base[] = "https://service.test/base";
    const mesh_bytes input = {data, size};
    const size_t skipped = web_url_check_path(input) == NULL && size < WEB_URL_MAX - sizeof base ? strlen(base) : 0;
    char *text = must_malloc(skipped + size + 1);
    struct web_url url;
    bytes_to_text((char *)bytes_put((uint8_t *)text, base, skipped), input);
    const bool is_valid = web_url_parse((mesh_bytes){text, skipped + size}, &url) == NULL;
    if (skipped > 0 && (!is_valid || strcmp(url.host, "service.test") != 0 || !bytes_have_prefix(url.target, "/base")))
        abort();
    if (is_valid)
        compare_with_curl(text, &url);
    free(text);
    return 0;
}
