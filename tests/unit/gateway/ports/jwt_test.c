/* Tests of tokens, their keys and key files, and of the syntax of modules and origins. */
#include "support/check.h"

#include <fcntl.h>
#include <openssl/pem.h>
#include <sys/stat.h>
#include <unistd.h>

#include "gateway/ports/public_port.h"
#include "unit/gateway/ports/forge.h"

#define ADA "{'sub':'ada','exp':2000"

#define ONE(text)                                                                                                      \
    {                                                                                                                  \
        (const char *[]){text}, 1                                                                                      \
    }

static const struct jwt_rules no_rules = {.issuer = NULL},
                              game = {.issuer = "https://login.example.com", .audiences = ONE("game")};

static enum jwt_fault verify_at(const char *key_text, const struct jwt_rules *rules, const char *token, int64_t now_s)
{
    mesh_reason reason;
    struct jwt_keys *keys = jwt_keys_parse(mesh_str(key_text), &reason);
    struct jwt t;
    mesh_buf claims;
    if (keys == NULL)
        fail_msg("%s", reason.text);
    mesh_buf_init(&claims);
    const enum jwt_fault fault = jwt_verify(keys, rules, mesh_str(token), now_s, &claims, &t);
    if (fault == JWT_VALID)
        assert_true(t.subject.len == 3 && memcmp(t.subject.data, "ada", 3) == 0 && t.expires_s > now_s);
    mesh_buf_fini(&claims);
    jwt_keys_destroy(keys);
    return fault;
}

static enum jwt_fault verify(const char *key_text, const struct jwt_rules *rules, const char *token)
{
    return verify_at(key_text, rules, token, 1500);
}

TEST(tokens_of_another_implementation_are_verified)
{
    const char *const tokens[] = {hs256_token, rs256_token, es256_token}, *const keys[] = {SECRET, rs256_pem,
                                                                                           es256_pem};
    char text[1024];
    for (size_t i = 0; i < 3; i++) {
        for (size_t k = 0; k < 3; k++)
            assert_int_equal(verify(keys[k], &game, tokens[i]), i == k ? JWT_VALID : JWT_ALGORITHM);
        assert_int_equal(verify(jwk_set, &game, tokens[i]), JWT_VALID);
        assert_int_equal(verify_at(keys[i], &game, tokens[i], 1999), JWT_VALID);
        assert_int_equal(verify_at(keys[i], &game, tokens[i], 2000), JWT_EXPIRED);
        assert_int_equal(verify_at(keys[i], &game, tokens[i], 1000 - JWT_LEEWAY_S), JWT_VALID);
        assert_int_equal(verify_at(keys[i], &game, tokens[i], 999 - JWT_LEEWAY_S), JWT_EARLY);
        assert_int_equal(verify(keys[i],
                                &(struct jwt_rules){.issuer = "https://login.example", .audiences = ONE("game")},
                                tokens[i]),
                         JWT_ISSUER);
        assert_int_equal(
            verify(keys[i], &(struct jwt_rules){.issuer = game.issuer, .audiences = ONE("gam")}, tokens[i]),
            JWT_AUDIENCE);
        assert_int_equal(verify(keys[i], &no_rules, tokens[i]), JWT_AUDIENCE);
    }
    snprintf(text, sizeof text, "# a comment\n%s%strailing text\n", rs256_pem, es256_pem);
    assert_int_equal(verify(text, &game, es256_token), JWT_VALID);
    assert_int_equal(verify("\xef\xbb\xbf" OTHER_SECRET "\r\n\r\n  " SECRET " \r\n", &game, hs256_token), JWT_VALID);
}

TEST(a_changed_or_cut_token_is_refused)
{
    const char *const tokens[] = {hs256_token, rs256_token, es256_token};
    mesh_reason reason;
    struct jwt_keys *keys = jwt_keys_parse(mesh_str(jwk_set), &reason);
    struct jwt t;
    mesh_buf claims;
    char text[1024];
    mesh_buf_init(&claims);
    for (size_t i = 0; i < 3; i++) {
        const size_t len = (size_t)snprintf(text, sizeof text, "%s=", tokens[i]) - 1;
        assert_int_equal(jwt_verify(keys, &game, mesh_str(text), 1500, &claims, &t), JWT_MALFORMED);
        for (size_t at = 0; at < len; at++) {
            assert_int_not_equal(jwt_verify(keys, &game, (mesh_bytes){text, at}, 1500, &claims, &t), JWT_VALID);
            text[at]++; /* In the last character, this sets an unused bit. */
            assert_int_not_equal(jwt_verify(keys, &game, (mesh_bytes){text, len}, 1500, &claims, &t), JWT_VALID);
            text[at]--;
        }
    }
    mesh_buf_fini(&claims);
    jwt_keys_destroy(keys);
}

TEST(the_key_decides_the_algorithm)
{
    assert_int_equal(verify(SECRET, &no_rules, forge("{'alg':'none'}", ADA "}", NULL)), JWT_ALGORITHM);
    assert_int_equal(verify(SECRET, &no_rules, forge("{'alg':'HS512'}", ADA "}", SECRET)), JWT_ALGORITHM);
    assert_int_equal(verify(SECRET, &no_rules, forge("{'alg':'hs256'}", ADA "}", SECRET)), JWT_ALGORITHM);
    assert_int_equal(verify(rs256_pem, &no_rules, forge(HS256, ADA "}", rs256_pem)), JWT_ALGORITHM);
    assert_int_equal(verify(jwk_set, &no_rules, forge("{'alg':'ES256'}", ADA "}", SECRET)), JWT_SIGNATURE);
    assert_int_equal(verify(SECRET, &no_rules, forge(HS256, ADA "}", NULL)), JWT_SIGNATURE);
    assert_int_equal(verify(SECRET, &no_rules, forge(HS256, ADA "}", OTHER_SECRET)), JWT_SIGNATURE);
    assert_int_equal(verify(SECRET, &no_rules, forge("{}", ADA "}", SECRET)), JWT_MALFORMED);
    assert_int_equal(verify(SECRET, &no_rules, forge("{'alg':'HS256','crit':['b64']}", ADA "}", SECRET)),
                     JWT_MALFORMED);
    assert_int_equal(verify(SECRET, &no_rules, forge("{'alg':'none','alg':'HS256'}", ADA "}", SECRET)), JWT_MALFORMED);
}

TEST(claims_are_checked)
{
    static const struct {
        const char *claims;
        enum jwt_fault fault;
    } cases[] = {{ADA "}", JWT_VALID},
                 {ADA ".5,'nbf':1e3,'iss':7,'topics':[]}", JWT_VALID},
                 {"{'sub':'ada','exp':1e300,'topics':'*'}", JWT_VALID},
                 {"{'sub':'ada','exp':0}", JWT_EXPIRED},
                 {"{'sub':'ada','exp':-1e300}", JWT_EXPIRED},
                 {"{'sub':'ada'}", JWT_CLAIMS},
                 {"{'sub':'ada','exp':'2000'}", JWT_CLAIMS},
                 {"{'exp':2000}", JWT_CLAIMS},
                 {"{'sub':'','exp':2000}", JWT_CLAIMS},
                 {"{'sub':7,'exp':2000}", JWT_CLAIMS},
                 {ADA ",'nbf':null}", JWT_CLAIMS},
                 {ADA ",'topics':['*',1]}", JWT_CLAIMS},
                 {ADA ",'exp':3000}", JWT_MALFORMED},
                 {"[]", JWT_MALFORMED}};
    char large[13000];
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (verify(SECRET, &no_rules, forge(HS256, cases[i].claims, SECRET)) != cases[i].fault)
            fail_msg("%s", cases[i].claims);
    assert_int_equal(verify(SECRET, &game, forge(HS256, ADA ",'aud':'game'}", SECRET)), JWT_ISSUER);
    assert_int_equal(
        verify(SECRET, &(struct jwt_rules){.issuer = NULL, .audiences = ONE("game")}, forge(HS256, ADA "}", SECRET)),
        JWT_AUDIENCE);
    snprintf(large, sizeof large, "{'sub':'%0256d','exp':2000}", 0);
    assert_int_equal(verify(SECRET, &no_rules, forge(HS256, large, SECRET)), JWT_CLAIMS);
    snprintf(large, sizeof large, ADA ",'x':'%012100d'}", 0);
    assert_int_equal(verify(SECRET, &no_rules, forge(HS256, large, SECRET)), JWT_VALID);
    snprintf(large, sizeof large, ADA ",'x':'%012300d'}", 0);
    assert_int_equal(verify(SECRET, &no_rules, forge(HS256, large, SECRET)), JWT_MALFORMED);
}

TEST(audiences_and_required_claims_are_checked)
{
    const struct jwt_rules audiences = {.audiences = {(const char *[]){"web", "app"}, 2}};
    const struct jwt_rules required = {.required = {(const char *[]){"o.id=a", "ok=true", "o.id=b"}, 3}};
    const struct jwt_rules scopes = {.scopes = {(const char *[]){"chat", "a:b"}, 2}};
    const struct jwt_rules exact = {.required = {(const char *[]){"scope=chat"}, 1}};
    const struct {
        const struct jwt_rules *rules;
        const char *claims;
        enum jwt_fault fault;
    } cases[] = {{&audiences, ADA ",'aud':['x','app']}", JWT_VALID},
                 {&audiences, ADA ",'client_id':'web'}", JWT_AUDIENCE},
                 {&audiences, ADA ",'azp':'app'}", JWT_AUDIENCE},
                 {&audiences, ADA ",'aud':'ap'}", JWT_AUDIENCE},
                 {&audiences, ADA ",'aud':'x','azp':'app','client_id':'web'}", JWT_AUDIENCE},
                 {&required, ADA ",'o':{'id':'b'},'ok':true}", JWT_VALID},
                 {&required, ADA ",'o.id':['x','a'],'ok':'true'}", JWT_VALID},
                 {&required, ADA ",'o':{'id':'b'},'ok':true,'aud':'x'}", JWT_AUDIENCE},
                 {&required, ADA ",'o':{'id':'b'},'ok':false}", JWT_REQUIRED},
                 {&required, ADA ",'o':{'id':'b'},'ok':'a'}", JWT_REQUIRED},
                 {&required, ADA ",'o':'a','ok':true}", JWT_REQUIRED},
                 {&required, ADA ",'o':{'id':'b'}}", JWT_REQUIRED},
                 {&exact, ADA ",'scope':'openid chat'}", JWT_REQUIRED},
                 {&scopes, ADA ",'scope':'openid a:b chat'}", JWT_VALID},
                 {&scopes, ADA ",'scp':' chat  a:b '}", JWT_VALID},
                 {&scopes, ADA ",'scp':['a:b','x','chat']}", JWT_VALID},
                 {&scopes, ADA ",'scope':['chat'],'scp':'a:b'}", JWT_VALID},
                 {&scopes, ADA ",'scope':'chat'}", JWT_SCOPE},
                 {&scopes, ADA ",'scope':'a:b chatter cha xchat Chat'}", JWT_SCOPE},
                 {&scopes, ADA ",'scope':'a:b,chat'}", JWT_SCOPE},
                 {&scopes, ADA ",'scp':['a:b','chat',1]}", JWT_SCOPE},
                 {&scopes, ADA ",'scope':{'chat':true,'a:b':true},'scp':''}", JWT_SCOPE},
                 {&scopes, ADA "}", JWT_SCOPE}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (verify(SECRET, cases[i].rules, forge(HS256, cases[i].claims, SECRET)) != cases[i].fault)
            fail_msg("%s", cases[i].claims);
}

TEST(topics_match_exactly_or_by_a_final_star)
{
    static const char *const listed[] = {"a:B:1", "a:C:", "a:C:x:y", "a:*:2"};
    static const char *const others[] = {"a:B:12", "a:B:", "a:b:1", "a:C", "a:CC:1", "a:D:2", ""};
    mesh_buf claims;
    mesh_buf_init(&claims);
    assert_int_equal(mesh_build(&claims, "%{\"topics\" => [\"a:B:1\", \"a:C:*\", \"a:*:2\"]}"), MESH_OK);
    for (size_t i = 0; i < sizeof listed / sizeof listed[0]; i++)
        assert_true(jwt_lists_topic(mesh_buf_term(&claims), mesh_str(listed[i])));
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_false(jwt_lists_topic(mesh_buf_term(&claims), mesh_str(others[i])));
    mesh_buf_fini(&claims);
}

/* Returns the private key as PEM text, which is valid until the next call, and frees the key pair. */
static const char *pem_of(EVP_PKEY *pair)
{
    static char text[2048];
    FILE *to = fmemopen(text, sizeof text, "w");
    assert_int_equal(PEM_write_PrivateKey(to, pair, NULL, NULL, 0, NULL, NULL), 1);
    fclose(to);
    EVP_PKEY_free(pair);
    return text;
}

static void is_no_key(const char *text, const char *wanted)
{
    mesh_reason reason;
    assert_null(jwt_keys_parse(mesh_str(text), &reason));
    assert_contains(reason.text, wanted);
}

TEST(weak_or_mistaken_keys_are_refused)
{
    char text[1024] = "";
    is_no_key("\n", "key 1: expected a key");
    is_no_key(SECRET "\nsecret\n", "key 2: expected a secret of 32");
    is_no_key("#" SECRET, "comments");
    is_no_key("ssh-rsa " SECRET, "blanks");
    is_no_key("{\"keys\":[]}", "expected a key");
    is_no_key("{\"kty\":\"oct\",\"use\":\"enc\",\"k\":\"" SECRET SECRET "\"}", "expected a key");
    is_no_key("{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\"}", "2048");
    is_no_key("{\"kty\":\"EC\",\"d\":\"AQAB\"}", "private part");
    is_no_key(pem_of(EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-384")), "P-256");
    for (size_t i = 0; i <= JWT_KEYS_MAX; i++)
        memcpy(text + i * sizeof SECRET, SECRET "\n", sizeof SECRET);
    is_no_key(text, "at most 16");
    snprintf(text, sizeof text, "%s%.100s", es256_pem, rs256_pem);
    is_no_key(text, "key 2: expected a complete PEM block");
    for (size_t i = 0; i < 2; i++) {
        snprintf(text, sizeof text, "%.64s", strchr(i == 0 ? rs256_pem : es256_pem, '\n') + 1);
        is_no_key(text, "looks like a public key");
    }
    is_no_key(SECRET "\n{\"keys\":[{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\"}]}", "key 2: expected a secret");
    is_no_key("https://login.example.com/.well-known/jwks.json", "URL");
    is_no_key("<html><body>Forbidden</body></html>", "expected a secret");
    is_no_key(es256_token, "token");
    snprintf(text, sizeof text, SECRET "\n%s", es256_pem);
    is_no_key(text, "not both");
    snprintf(text, sizeof text, "%s\n" SECRET, es256_pem);
    is_no_key(text, "not both");
}

TEST(secrets_and_private_keys_sign)
{
    const char *const texts[] = {SECRET, pem_of(EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256"))};
    mesh_reason reason;
    mesh_buf token;
    mesh_buf_init(&token);
    for (size_t i = 0; i < 2; i++) {
        struct jwt_keys *keys = jwt_keys_parse(mesh_str(texts[i]), &reason);
        assert_int_equal(jwt_sign(jwt_keys_signer(keys), mesh_str("{\"sub\":\"ada\",\"exp\":2000}"), &token), MESH_OK);
        assert_int_equal(mesh_buf_append(&token, "", 1), MESH_OK);
        assert_int_equal(verify(texts[i], &no_rules, (const char *)token.data), JWT_VALID);
        jwt_keys_destroy(keys);
    }
    assert_int_equal(verify(es256_pem, &no_rules, (const char *)token.data), JWT_SIGNATURE);
    mesh_buf_fini(&token);
}

static void rewrite(int fd, const char *text, mode_t mode)
{
    assert_true(ftruncate(fd, 0) == 0 && fchmod(fd, mode) == 0);
    assert_int_equal(pwrite(fd, text, strlen(text), 0), (ssize_t)strlen(text));
}

TEST(a_key_file_is_reread_once_it_has_settled)
{
    char path[] = "/tmp/mesh-jwt-XXXXXX";
    const int fd = mkstemp(path);
    mesh_reason reason;
    struct jwt_keyring ring;
    jwt_keyring_init(&ring, false);
    rewrite(fd, SECRET, 0644);
    assert_null(jwt_file_open(path, &game, &ring, &reason));
    assert_non_null(strstr(reason.text, "only by its owner"));
    rewrite(fd, es256_pem, 0644);
    assert_null(jwt_file_open(path, &(struct jwt_rules){.issuer = game.issuer}, &ring, &reason));
    assert_null(jwt_file_open(path, &(struct jwt_rules){.issuer = NULL, .audiences = ONE("game")}, &ring, &reason));
    assert_non_null(strstr(reason.text, "requires jwt-issuer and jwt-audience"));
    struct jwt_file *file = jwt_file_open(path, &game, &ring, &reason);
    struct jwt_keys *first = jwt_file_read(path, &game, &reason);
    assert_int_equal(jwt_file_refresh(file, 1000, &reason), SECRET_UNCHANGED);
    rewrite(fd, jwk_set, 0600);
    assert_int_equal(jwt_file_refresh(file, 2000, &reason), SECRET_UNCHANGED);
    assert_int_equal(jwt_file_refresh(file, 3000, &reason), SECRET_RELOADED);
    assert_true(jwt_keyring_count(&ring) == 3 && jwt_keyring_has_key(&ring, &first->at[0].fingerprint));
    rewrite(fd, "", 0600);
    assert_int_equal(jwt_file_refresh(file, 4000, &reason), SECRET_UNCHANGED);
    assert_int_equal(jwt_file_refresh(file, 5000, &reason), SECRET_KEPT);
    assert_int_equal(jwt_file_refresh(file, 6000, &reason), SECRET_UNCHANGED);
    assert_int_equal(jwt_file_refresh(file, 5000 + SECRET_REMIND_MS, &reason), SECRET_KEPT);
    assert_int_equal(jwt_keyring_count(&ring), 3);
    rewrite(fd, SECRET, 0600);
    assert_int_equal(jwt_file_refresh(file, 70000, &reason), SECRET_UNCHANGED);
    assert_int_equal(jwt_file_refresh(file, 71000, &reason), SECRET_RELOADED);
    assert_false(jwt_keyring_has_key(&ring, &first->at[0].fingerprint));
    jwt_keys_destroy(first);
    jwt_file_destroy(file);
    jwt_keyring_fini(&ring);
    close(fd);
    unlink(path);
}

TEST(a_client_is_revoked_with_its_key)
{
    static const char *const modules[] = {"lab:Room"};
    char path[] = "/tmp/mesh-jwt-XXXXXX";
    const int fd = mkstemp(path);
    const mesh_gateway_options options = {
        .public_address = "127.0.0.1:0", .public_modules = modules, .public_module_count = 1, .jwt_key_file = path};
    struct ws_server *sockets = ws_create(NULL, &(struct ws_options){{0}});
    struct ws_identity *clients[2];
    struct http_refusal refusal;
    mesh_reason reason;
    rewrite(fd, SECRET "\n" OTHER_SECRET, 0600);
    struct public_port *port = public_port_create(&options, sockets, &reason);
    for (size_t i = 0; i < 2; i++) {
        const char *token = forge(HS256, ADA "00000000}", i == 0 ? SECRET : OTHER_SECRET);
        clients[i] = &public_port_identify(port, token, &(struct oidc_waiter){0}, &refusal)->identity;
        assert_false(clients[i]->is_revoked(clients[i]));
    }
    rewrite(fd, OTHER_SECRET, 0600);
    (void)jwt_file_refresh(port->key_file, 1000, &reason);
    assert_int_equal(jwt_file_refresh(port->key_file, 2000, &reason), SECRET_RELOADED);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(clients[i]->is_revoked(clients[i]), i == 0);
        clients[i]->release(clients[i]);
    }
    public_port_destroy(port);
    ws_destroy(sockets);
    close(fd);
    unlink(path);
}

TEST(modules_and_origins_have_one_spelling)
{
    static const char *const no_modules[] = {"",       "Room", ":Room",    "chat:",        "chat:Room:1",
                                             "chat:*", "a:B=", "a:B=open", "a:B,anonymous"};
    static const char *const origins[] = {"*", "https://a.example", "http://localhost:3000", "http://[::1]:8",
                                          "capacitor://localhost"};
    static const char *const no_origins[] = {"",         "null",      "a.example",           "https://a.example/",
                                             "https://", "http://a:", "https://*.a.example", "https://a.example:443"};
    struct exposure e;
    assert_true(exposure_parse(mesh_str("chat:Room=any-token"), &e) && e.access == EXPOSURE_ANY_TOKEN);
    assert_ptr_equal(exposure_find(&e, 1, "chat", "Room"), &e);
    assert_true(!exposure_find(&e, 1, "cha", "Room") && !exposure_find(&e, 1, "chat", "Roo") &&
                !exposure_find(&e, 1, "chat:Room", ""));
    for (size_t i = 0; i < sizeof no_modules / sizeof no_modules[0]; i++)
        assert_false(exposure_parse(mesh_str(no_modules[i]), &e));
    for (size_t i = 0; i < sizeof origins / sizeof origins[0]; i++)
        assert_true(exposure_is_origin(mesh_str(origins[i])));
    for (size_t i = 0; i < sizeof no_origins / sizeof no_origins[0]; i++)
        assert_false(exposure_is_origin(mesh_str(no_origins[i])));
}
