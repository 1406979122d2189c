/* Fuzz target for the validation of URLs. An accepted path stays below its base, and libcurl, if it is installed, finds
 * the same host, port and path in an accepted URL. Nothing is connected to. */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/web/web_url.h"
#include "fuzz/fuzz.h"

/* From libcurl's urlapi.h. */
enum { PART_URL = 0, PART_HOST = 5, PART_PORT = 6, PART_PATH = 7, DEFAULT_PORT = 1 };

static struct {
    void *handle;
    void *(*url)(void);
    int (*set)(void *url, int part, const char *text, unsigned flags);
    int (*get)(void *url, int part, char **text, unsigned flags);
    void (*cleanup)(void *url), (*release)(void *text);
} curl;

static bool load_curl(void)
{
    if (curl.handle == NULL && (curl.handle = dlopen("libcurl.so.4", RTLD_NOW)) != NULL) {
        *(void **)&curl.url = dlsym(curl.handle, "curl_url");
        *(void **)&curl.set = dlsym(curl.handle, "curl_url_set");
        *(void **)&curl.get = dlsym(curl.handle, "curl_url_get");
        *(void **)&curl.cleanup = dlsym(curl.handle, "curl_url_cleanup");
        *(void **)&curl.release = dlsym(curl.handle, "curl_free");
    }
    return curl.handle != NULL;
}

static void expect_part(void *handle, int part, mesh_bytes expected)
{
    char *found;
    if (curl.get(handle, part, &found, DEFAULT_PORT) != 0 || !web_token_equal(mesh_str(found), expected))
        abort();
    curl.release(found);
}

static void compare_with_curl(const char *text, const struct web_url *url)
{
    char port[8];
    void *handle = curl.url();
    const mesh_bytes path = {url->target.data, strcspn(url->target.data, "?")};
    snprintf(port, sizeof port, "%u", (unsigned)url->port);
    if (curl.set(handle, PART_URL, text, 0) != 0)
        abort();
    if (url->host[0] != '[') /* its spelling of an IPv6 address varies */
        expect_part(handle, PART_HOST, mesh_str(url->host));
    expect_part(handle, PART_PORT, mesh_str(port));
    expect_part(handle, PART_PATH, path.len > 0 ? path : mesh_str("/"));
    curl.cleanup(handle);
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
    if (is_valid && load_curl())
        compare_with_curl(text, &url);
    free(text);
    return 0;
}
