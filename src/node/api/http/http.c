/* The functions of mesh/http.h for headers, hooks and signatures. */
#include <mesh/http.h>

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>

#include <mesh/messages.h>

#include "actor/live/clients.h"
#include "actor/live/hook_terms.h"
#include "actor/runtime/call/call.h"
#include "base/json/convert.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/web/web_text.h"
#include "base/web/web_url.h"
#include "node/api/check.h"
#include "node/core/node.h"

mesh_bytes mesh_http_header(mesh_term headers, const char *name)
{
    return name != NULL && headers.data != NULL ? web_find_header(headers, name) : (mesh_bytes){NULL, 0};
}

mesh_bytes mesh_http_item(mesh_bytes value, const char *name)
{
    while (name != NULL && value.data != NULL && value.len > 0) {
        mesh_bytes item = web_text_trim(web_text_until(&value, ",;"));
        if (web_token_equal(web_text_until(&item, "="), mesh_str(name)))
            return item;
    }
    return (mesh_bytes){NULL, 0};
}

int mesh_hook_read(mesh_term message, mesh_hook_request *request)
{
    return request == NULL                                          ? MESH_EINVAL
           : hook_terms_read_request(term_or_nil(message), request) ? MESH_OK
                                                                    : MESH_ENOMATCH;
}

int mesh_hook_reply(mesh_from from, int status, const char *text)
{
    return mesh_hook_reply_with(from, status, (mesh_term){0}, mesh_str(text));
}

int mesh_hook_reply_with(mesh_from from, int status, mesh_term headers, mesh_bytes body)
{
    return mesh_replyf(from, "{:http, ~i, ~t, ~b}", status, headers.data != NULL ? headers : mesh_constant("[]"), body);
}

int mesh_hook_call(mesh_node *node, const mesh_request *to, const mesh_hook_request *request, mesh_done_fn done,
                   void *context)
{
    struct term_fault fault;
    LOCAL_BUF(message);
    if (to == NULL || request == NULL || done == NULL)
        return MESH_EINVAL;
    mesh_request call = *to;
    call.payload = request->headers;
    int rc = check_request(node, "mesh_hook_call", &call, &fault);
    rc = rc ? rc : check_name(to->capability);
    rc = rc ? rc : check_module_name(to->module);
    rc = rc ? rc : hook_terms_put_request(&message, request);
    call.payload = mesh_buf_term(&message);
    message_set_guarantee(&call, MESSAGE_FROM_CLIENT);
    rc = rc ? rc : clients_check_size(&node->runtime, call.payload);
    rc = rc ? rc : call_async(&node->runtime, &call, done, context);
    return rc == MESH_EMOVED ? MESH_ENOCAPABILITY : rc;
}

mesh_hook_outcome mesh_hook_outcome_of(int error, mesh_term reply)
{
    if (error == MESH_OK)
        return hook_terms_read_reply(term_or_nil(reply));
    return (mesh_hook_outcome){.error = error};
}

/* ---- Signatures, with OpenSSL ----
 *
 * A check compares texts, so it decodes nothing that a sender chose. */

enum { HMAC_BYTES = 32, HMAC_HEX_LEN = 64, HMAC_BASE64_LEN = 43 /* the length without padding */ };

static int api_http_hmac_compute(mesh_bytes key, const mesh_bytes *pieces, size_t count, uint8_t mac[HMAC_BYTES])
{
    char digest[] = "SHA256";
    const OSSL_PARAM parameters[] = {OSSL_PARAM_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, sizeof digest - 1),
                                     OSSL_PARAM_END};
    size_t len;
    if (key.data == NULL || key.len == 0 || (pieces == NULL && count > 0))
        return MESH_EINVAL;
    for (size_t i = 0; i < count; i++)
        if (pieces[i].data == NULL && pieces[i].len > 0)
            return MESH_EINVAL;
    EVP_MAC *hmac = EVP_MAC_fetch(NULL, "HMAC", NULL);
    EVP_MAC_CTX *context = hmac != NULL ? EVP_MAC_CTX_new(hmac) : NULL;
    bool ok = context != NULL && EVP_MAC_init(context, key.data, key.len, parameters) == 1;
    for (size_t i = 0; ok && i < count; i++)
        ok = pieces[i].len == 0 || EVP_MAC_update(context, pieces[i].data, pieces[i].len) == 1;
    ok = ok && EVP_MAC_final(context, mac, &len, HMAC_BYTES) == 1;
    EVP_MAC_CTX_free(context);
    EVP_MAC_free(hmac);
    if (!ok)
        ERR_clear_error();
    return ok ? MESH_OK : MESH_ESYSTEM;
}

/* Writes the signature in both forms. The hex digits need no branch or table, whose timing would depend on them. */
static int api_http_hmac_sign(mesh_bytes key, const mesh_bytes *pieces, size_t count, char *hex, char *base64)
{
    uint8_t mac[HMAC_BYTES];
    const int rc = hex != NULL && base64 != NULL ? api_http_hmac_compute(key, pieces, count, mac) : MESH_EINVAL;
    if (rc != MESH_OK)
        return rc;
    for (size_t i = 0; i < HMAC_HEX_LEN; i++) {
        const unsigned digit = ((unsigned)mac[i / 2] >> (i % 2 == 0 ? 4 : 0)) & 15U;
        hex[i] = (char)('0' + digit + (((9 - digit) >> 8) & ('a' - '0' - 10)));
    }
    hex[HMAC_HEX_LEN] = '\0';
    EVP_EncodeBlock((uint8_t *)base64, mac, HMAC_BYTES);
    return MESH_OK;
}

int mesh_hmac_hex(mesh_bytes key, char signature[MESH_HMAC_SIZE], const mesh_bytes *pieces, size_t count)
{
    return api_http_hmac_sign(key, pieces, count, signature, (char[MESH_HMAC_SIZE]){0});
}

int mesh_hmac_base64(mesh_bytes key, char signature[MESH_HMAC_SIZE], const mesh_bytes *pieces, size_t count)
{
    return api_http_hmac_sign(key, pieces, count, (char[MESH_HMAC_SIZE]){0}, signature);
}

/* Accepts hex in either case, and base64 in either alphabet of RFC 4648. */
static bool api_http_hmac_is_spelled(mesh_bytes given, const char *hex, const char *base64)
{
    const uint8_t *text = given.data;
    const bool is_hex = given.len == HMAC_HEX_LEN;
    uint8_t plain[HMAC_HEX_LEN];
    if (!is_hex && given.len != HMAC_BASE64_LEN)
        return false;
    for (size_t i = 0; i < given.len; i++)
        plain[i] = is_hex ? web_text_lower(text[i]) : text[i] == '-' ? '+' : text[i] == '_' ? '/' : text[i];
    return CRYPTO_memcmp(plain, is_hex ? hex : base64, given.len) == 0;
}

/* An equals sign either ends a label or begins the base64 padding, so it is treated as one more separator. */
int mesh_hmac_check(mesh_bytes key, mesh_bytes signatures, const mesh_bytes *pieces, size_t count)
{
    char hex[MESH_HMAC_SIZE], base64[MESH_HMAC_SIZE];
    bool found = false;
    const int rc = api_http_hmac_sign(key, pieces, count, hex, base64);
    while (rc == MESH_OK && signatures.data != NULL && signatures.len > 0)
        found |= api_http_hmac_is_spelled(web_text_until(&signatures, ",; \t="), hex, base64);
    return rc ? rc : found ? MESH_OK : MESH_EDENIED;
}

int mesh_base64_decode(mesh_bytes text, mesh_buf *out)
{
    size_t len;
    if (out == NULL || (text.data == NULL && text.len > 0))
        return MESH_EINVAL;
    const int rc = mesh_buf_reserve(out, text.len);
    if (rc != MESH_OK)
        return rc;
    if (!convert_decode_base64(text, out->data + out->len, &len))
        return MESH_EINVAL;
    out->len += len;
    return MESH_OK;
}
