/* Literals and keys of libcluster's configuration: see libcluster.h. */
#include "cli/config/libcluster.h"

#include <string.h>

#include "base/util/bytes.h"
#include "cli/text/scalar.h"

void libcluster_unwrap(const struct setting_def *def, const char **text, size_t *len)
{
    static const char *const forms[][2] = {{":\"", "\""}, {"~c\"", "\""}, {":", ""}};
    const bool is_free_text =
        def->kind == SETTING_KIND_TEXT && (def->syntax == SYNTAX_ANY || def->syntax == SYNTAX_PATH);
    if (def->section == NULL || is_free_text || bytes_have_prefix((mesh_bytes){*text, *len}, "::")) /* IPv6 */
        return;
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        const size_t before = strlen(forms[i][0]), after = strlen(forms[i][1]);
        if (*len > before + after && bytes_have_prefix((mesh_bytes){*text, *len}, forms[i][0]) &&
            memcmp(*text + *len - after, forms[i][1], after) == 0) {
            *text += before;
            *len -= before + after;
            return;
        }
    }
}

bool libcluster_spells_default(const struct setting_def *def, const char *text, size_t len)
{
    if (def->section == NULL)
        return false;
    return def->syntax == SYNTAX_IPV4 ? scalar_equals(text, len, "nil")
                                      : strcmp(def->key, "timeout") == 0 && scalar_equals(text, len, "infinity");
}

const char *libcluster_explain_key(const char *section, const char *key)
{
    static const char no_functions[] = "a C node cannot call an Elixir function, so remove it";
    static const char no_topologies[] = "name the strategy and give it the options, as in gossip: [port: 45892]";
    static const char *const causes[][2] = {
        {"resolver", "a C node cannot call an Elixir function, so remove it, or name a DNS server with server"},
        {"connect", no_functions},
        {"disconnect", no_functions},
        {"list_nodes", no_functions},
        {"libcluster", no_topologies},
        {"topologies", no_topologies},
        {"strategy", no_topologies}};
    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++)
        if (setting_is_key(causes[i][0], key))
            return causes[i][1];
    for (enum setting i = 0; section != NULL && i < SETTING_COUNT; i++)
        if (setting_defs[i].section != NULL && setting_is_key(setting_defs[i].key, key))
            return "it is an option of another strategy, and libcluster ignores it here";
    return NULL;
}
