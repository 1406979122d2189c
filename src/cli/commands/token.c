/* mesh token: signs a JSON Web Token for the public port, in place of an application's login service. */
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/os/secret_file.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/config/new_secret.h"
#include "cli/text/text.h"
#include "gateway/ports/jwt.h"

enum { CLI_TOKEN_MAX_LIFE_S = 10 * 366 * 86400 };

struct cli_token {
    struct resolved *resolved;
    const char **given_topics, **given_claims, *expires;
    json_t *claims, *topics;
    uint64_t life_s;
    bool creates_key;
};

static const char cli_token_description[] =
    "Prints a JSON Web Token for SUBJECT, signed with the first secret or private key of the key file. It is\n"
    "meant for development; in production, the service that logs users in signs their tokens.\n";

static const struct flag cli_token_flags[] = {
    {"jwt-key-file", "FILE", "the key file of mesh run", .kind = FLAG_SETTING},
    {"create-key", NULL, "create that file with a random secret, unless it exists",
     FLAG_FIELD(struct cli_token, creates_key)},
    {"topic", "TOPIC", "CAPABILITY:MODULE:ID that the token opens, or a prefix and *",
     FLAG_FIELD(struct cli_token, given_topics)},
    {"claim", "NAME=VALUE", "further claim; VALUE is JSON, or else a string",
     FLAG_FIELD(struct cli_token, given_claims)},
    {"expires", "SECONDS", "lifetime, such as 90s or 12h (default: 1h)", FLAG_FIELD(struct cli_token, expires),
     .last_wins = true},
    {"jwt-issuer", "TEXT", "the claim iss", .kind = FLAG_SETTING},
    {"jwt-audience", "TEXT", "the claim aud", .kind = FLAG_SETTING},
    {"jwt-extra-audience", "TEXT", "without --jwt-audience, the first is the claim aud", .kind = FLAG_SETTING},
    {"jwt-claim", "NAME=VALUE", "claim that the node requires; of several values, the first", .kind = FLAG_SETTING},
    {"jwt-scope", "WORD", "word of the claim scope", .kind = FLAG_SETTING},
    {"config", "FILE", "read these jwt settings from a node's configuration file (default: $MESH_CONFIG)",
     CLIENT_FIELD(resolved.file), .last_wins = true},
    {0}};

/* ---- Arguments ---- */

static int cli_token_parse_subject(struct cli_token *t, const char *subject)
{
    if (subject[0] == '\0' || strlen(subject) > JWT_SUBJECT_MAX_BYTES ||
        json_object_set_new(t->claims, "sub", json_string(subject)) != 0)
        return command_usage_error(&command_token, "expected a subject of 1 to %d bytes of UTF-8",
                                   JWT_SUBJECT_MAX_BYTES);
    return EXIT_DONE;
}

static int cli_token_parse_topic(struct cli_token *t, const char *topic)
{
    const char *colon = strchr(topic, ':'), *star = strrchr(topic, '*');
    const bool is_whole = colon != NULL && strchr(colon + 1, ':') != NULL;
    if (!(is_whole || (star != NULL && star[1] == '\0')) || json_array_append_new(t->topics, json_string(topic)) != 0)
        return command_usage_error(&command_token, "--topic: expected CAPABILITY:MODULE:ID, or a prefix and *");
    return EXIT_DONE;
}

static int cli_token_parse_claim(struct cli_token *t, const char *claim)
{
    const char *equals = strchr(claim, '=');
    if (equals == NULL || equals == claim)
        return command_usage_error(&command_token, "--claim: expected NAME=VALUE");
    json_t *value = json_loads(equals + 1, JSON_DECODE_ANY, NULL);
    /* The name is copied, since Jansson 2.13 accepts no key with a length. */
    char *name = must_copy(claim, (size_t)(equals - claim));
    const int rc = json_object_set_new(t->claims, name, value ? value : json_string(equals + 1));
    free(name);
    return rc == 0 ? EXIT_DONE : command_usage_error(&command_token, "--claim: expected UTF-8");
}

static int cli_token_parse_expires(struct cli_token *t, const char *life)
{
    if (!scalar_parse_number(life, strlen(life), SCALAR_SECONDS, &t->life_s) || t->life_s == 0 ||
        t->life_s > CLI_TOKEN_MAX_LIFE_S)
        return command_usage_error(&command_token, "--expires: expected a duration from 1s to ten years, such as 12h");
    return EXIT_DONE;
}

static int cli_token_parse_args(struct cli_token *t, const char *subject)
{
    int code = subject != NULL ? cli_token_parse_subject(t, subject) : EXIT_DONE;
    for (const char **topic = t->given_topics; code == EXIT_DONE && *topic != NULL; topic++)
        code = cli_token_parse_topic(t, *topic);
    for (const char **claim = t->given_claims; code == EXIT_DONE && *claim != NULL; claim++)
        code = cli_token_parse_claim(t, *claim);
    if (code == EXIT_DONE)
        code = cli_token_parse_expires(t, t->expires != NULL ? t->expires : "1h");
    if (code == EXIT_DONE && json_object_get(t->claims, "sub") == NULL)
        return command_usage_error(&command_token, "expected a subject");
    if (code == EXIT_DONE)
        code = resolve_sources(t->resolved, &command_token);
    if (code == EXIT_DONE && settings_text(&t->resolved->settings, SETTING_JWT_KEY_FILE) == NULL)
        return command_usage_error(&command_token, "expected --jwt-key-file");
    return code;
}

/* ---- The key and the token ---- */

static int cli_token_create_key(const char *path)
{
    const int error = new_secret_create(path, 0600);
    return error == 0 || error == EEXIST
               ? EXIT_DONE
               : command_fail(&command_token, "%s: %s", secret_shown_path(path), strerror(error));
}

/* Adds a claim, unless --claim has already set it. Takes ownership of the value; NULL adds nothing. */
static void cli_token_add_default(struct cli_token *t, const char *name, json_t *value)
{
    if (value != NULL && json_object_get(t->claims, name) == NULL && json_object_set(t->claims, name, value) != 0)
        abort();
    json_decref(value);
}

/* Returns the scopes as one string, or NULL if there are none. */
static json_t *cli_token_join_scopes(const struct setting_value *scopes)
{
    json_t *words = scopes->count > 0 ? json_string(scopes->list[0]) : NULL;
    for (size_t i = 1; i < scopes->count && words != NULL; i++) {
        json_t *longer = json_pack("s++", json_string_value(words), " ", scopes->list[i]);
        json_decref(words);
        words = longer;
    }
    return words;
}

/* Adds the claims that a node with these settings requires. */
static bool cli_token_add_settings(struct cli_token *t, const struct settings *s)
{
    const struct setting_value *required = &s->values[SETTING_JWT_CLAIMS];
    const struct setting_value *extra = &s->values[SETTING_JWT_EXTRA_AUDIENCES];
    bool ok = true;
    cli_token_add_default(t, "iss", json_string(settings_text(s, SETTING_JWT_ISSUER)));
    cli_token_add_default(t, "aud", json_string(settings_text(s, SETTING_JWT_AUDIENCE)));
    cli_token_add_default(t, "aud", extra->count > 0 ? json_string(extra->list[0]) : NULL);
    for (size_t i = 0; i < required->count && ok; i++) {
        const char *claim = required->list[i];
        const size_t len = strcspn(claim, "=");
        char *name = must_copy(claim, len);
        ok = len > 0 && claim[len] == '=' &&
             (json_object_get(t->claims, name) != NULL ||
              json_object_set_new(t->claims, name, json_string(claim + len + 1)) == 0);
        free(name);
    }
    cli_token_add_default(t, "scope", cli_token_join_scopes(&s->values[SETTING_JWT_SCOPES]));
    return ok;
}

static int cli_token_print(struct cli_token *t, const struct jwt_key *key)
{
    const json_int_t now_s = time(NULL);
    if (!cli_token_add_settings(t, &t->resolved->settings))
        return command_usage_error(&command_token, "jwt-claim: expected NAME=VALUE in UTF-8");
    cli_token_add_default(t, "iat", json_integer(now_s));
    cli_token_add_default(t, "exp", json_integer(now_s + (json_int_t)t->life_s));
    cli_token_add_default(t, "topics", json_incref(t->topics));
    char *claims = json_dumps(t->claims, JSON_COMPACT);
    LOCAL_BUF(token);
    const int rc = claims != NULL ? jwt_sign(key, mesh_str(claims), &token) : MESH_ENOMEM;
    int code = EXIT_DONE;
    if (rc != MESH_OK)
        code = command_fail(&command_token, "cannot sign: %s", mesh_strerror(rc));
    else if (token.len > JWT_MAX_BYTES)
        code = command_fail(&command_token, "too many claims: a token has at most %d bytes", JWT_MAX_BYTES);
    else
        printf("%.*s\n", (int)token.len, (const char *)token.data);
    free(claims);
    return code;
}

static int cli_token_sign(struct cli_token *t)
{
    const char *path = settings_text(&t->resolved->settings, SETTING_JWT_KEY_FILE);
    if (t->creates_key && cli_token_create_key(path) != EXIT_DONE)
        return EXIT_FAILED;
    struct jwt_keys *keys = resolve_keys(t->resolved, &command_token);
    if (keys == NULL)
        return EXIT_USAGE;
    const struct jwt_key *key = jwt_keys_signer(keys);
    const int code = key != NULL ? cli_token_print(t, key)
                                 : command_fail(&command_token, "%s: has only public keys, which cannot sign", path);
    jwt_keys_destroy(keys);
    return code;
}

static bool cli_token_uses_setting(const struct settings *s, enum setting which)
{
    (void)s;
    return which == SETTING_JWT_KEY_FILE || which == SETTING_JWT_ISSUER || which == SETTING_JWT_AUDIENCE ||
           which == SETTING_JWT_EXTRA_AUDIENCES || which == SETTING_JWT_CLAIMS || which == SETTING_JWT_SCOPES;
}

static int cli_token_run(struct invocation *in)
{
    struct cli_token *t = in->options;
    t->resolved = &in->client->resolved;
    t->resolved->uses = cli_token_uses_setting;
    resolve_default_file(t->resolved);
    t->claims = json_object();
    t->topics = json_array();
    int code = cli_token_parse_args(t, in->words[0]);
    if (code == EXIT_DONE)
        code = cli_token_sign(t);
    json_decref(t->claims);
    json_decref(t->topics);
    return code;
}

const struct command command_token = {"token",
                                      "SUBJECT --jwt-key-file FILE [FLAGS]",
                                      "Sign a token for the public port",
                                      cli_token_description,
                                      .words = {.max = 1, .surplus = "expected only one subject"},
                                      .flags = cli_token_flags,
                                      .options_size = sizeof(struct cli_token),
                                      .run = cli_token_run};
