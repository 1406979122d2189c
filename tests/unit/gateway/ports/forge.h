/* Makes HS256 tokens with any header and claims, independently of jwt_sign. In their texts, ' stands for ". */
#ifndef TESTS_UNIT_GATEWAY_FORGE_H
#define TESTS_UNIT_GATEWAY_FORGE_H

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>

#include "unit/gateway/ports/vectors.h"

#define HS256 "{'alg':'HS256'}"
#define OTHER_SECRET "fedcba9876543210fedcba9876543210"

static inline char *forge_part(char *at, const void *bytes, size_t len)
{
    for (EVP_EncodeBlock((unsigned char *)at, bytes, (int)len); *at != '\0' && *at != '='; at++)
        *at = (char)(*at == '+' ? '-' : *at == '/' ? '_' : *at);
    *at = '\0';
    return at;
}

static inline char *forge_json(char *at, const char *text)
{
    char json[16384];
    size_t len = 0;
    for (; text[len] != '\0'; len++)
        json[len] = (char)(text[len] == '\'' ? '"' : text[len]);
    return forge_part(at, json, len);
}

/* Returns a token, which is valid until the next call. Without a secret, the signature is empty. */
static inline char *forge(const char *header, const char *claims, const char *secret)
{
    static char token[24576];
    unsigned char mac[32] = {0};
    char *end = forge_json(stpcpy(forge_json(token, header), "."), claims);
    if (secret != NULL)
        HMAC(EVP_sha256(), secret, (int)strlen(secret), (unsigned char *)token, (size_t)(end - token), mac, NULL);
    forge_part(stpcpy(end, "."), mac, secret != NULL ? sizeof mac : 0);
    return token;
}

#endif
