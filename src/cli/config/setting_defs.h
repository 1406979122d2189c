/* The definitions of the node settings, which settings.def lists. */
#ifndef CLI_CONFIG_SETTING_DEFS_H
#define CLI_CONFIG_SETTING_DEFS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cli/text/syntax.h"

enum setting {
#define SETTING_AT(id, ...) SETTING_##id,
#include "cli/config/settings.def"
    SETTING_COUNT,
};

/* X(enumerator, heading), in the order of --help. The common settings follow a command's own flags directly. */
#define SETTING_SUBJECTS(X)                                                                                            \
    X(SUBJECT_COMMON, NULL)                                                                                            \
    X(SUBJECT_CLUSTER, "Cluster")                                                                                      \
    X(SUBJECT_SECURITY, "Security between nodes")                                                                      \
    X(SUBJECT_GOSSIP, "Discovery by gossip")                                                                           \
    X(SUBJECT_EPMD, "Discovery by epmd")                                                                               \
    X(SUBJECT_DNS, "Discovery by DNS")                                                                                 \
    X(SUBJECT_HTTP, "HTTP")                                                                                            \
    X(SUBJECT_PUBLIC, "Public port")                                                                                   \
    X(SUBJECT_SOCKETS, "WebSockets")                                                                                   \
    X(SUBJECT_FETCHES, "Services and secrets")                                                                         \
    X(SUBJECT_TRACES, "Traces")                                                                                        \
    X(SUBJECT_RUNTIME, "Workers and handlers")                                                                         \
    X(SUBJECT_LIMITS, "Limits")

#define SETTING_SUBJECT(subject, heading) subject,
enum setting_subject { SETTING_SUBJECTS(SETTING_SUBJECT) SUBJECT_COUNT };

/* Values of SETTING_LOG_FORMAT. */
enum { SETTING_FORMAT_TEXT = 1, SETTING_FORMAT_JSON };

enum setting_kind {
    SETTING_KIND_TEXT,
    SETTING_KIND_NUMBER,
    SETTING_KIND_SWITCH, /* boolean; a section (gossip) defaults to true if any of its options is set */
    SETTING_KIND_WORD,   /* one of a fixed set of keywords */
    SETTING_KIND_LIST,   /* distinct strings */
    SETTING_KIND_CAPABILITIES,
};

#define SETTING_LIST_MAX 1024u

struct setting_def {
    const char *section; /* section in the file; NULL at the top level */
    const char *key;     /* key within the section */
    const char *flag;    /* without dashes */
    struct {
        const char *flag, *key;
    } alias; /* libcluster's name, if it differs; else NULL */
    enum setting_subject subject;
    enum setting_kind kind;
    enum setting_syntax syntax;
    uint64_t min, max;        /* range of a number */
    uint64_t default_value;   /* default number, boolean or keyword index; 0 for the library's default */
    const char *default_text; /* describes the default where a number cannot */
    const char *const *words; /* keywords, NULL-terminated; the value is the index from 1 */
    const char *value;        /* placeholder in the help, such as "NAME"; NULL for a boolean */
    const char *help;
    unsigned group;          /* settings with the same nonzero group are mutually exclusive */
    bool secret;             /* never printed, and overwritten in the command line */
    bool may_have_secret;    /* a part of the value may be secret, so it is overwritten in the command line too */
    bool secret_file;        /* the path of a file with a secret: see secret_shown_path */
    bool cluster_only;       /* has no effect on a node without a name */
    const char *required_by; /* the flag of a switch that needs this setting, or NULL */
    struct {
        size_t offset, size; /* a size of 0 means that there is no field, and the program reads the setting itself */
        size_t count_offset; /* the offset of the field that gets a list's length */
    } to;                    /* the field of struct settings_options that gets the value */
};

extern const struct setting_def setting_defs[SETTING_COUNT];

/* Look up a setting by its name or alias; return SETTING_COUNT if there is none. A NULL section is the top level, where
 * flag names are valid keys too. Keys ignore case and treat _ as -. */
enum setting setting_by_flag(const char *flag);
enum setting setting_by_key(const char *section, const char *key);

/* Compares keys, ignoring case and the difference between _ and -. */
bool setting_is_key(const char *key, const char *text);

/* Formats a setting's qualified key, such as "gossip.port". Returns `out`. */
const char *setting_path(enum setting which, char *out, size_t size);

/* ---- In a configuration copied from libcluster: Elixir's literals, and keys that have no counterpart here ---- */

/* Narrows an atom or a charlist to its text, if the setting is an option of a strategy whose values cannot look like
 * one. Others, such as a secret, stay as they are. */
void libcluster_unwrap(const struct setting_def *def, const char **text, size_t *len);

/* Whether the value stands for the default: nil for an address, or infinity for the timeout between attempts, since a
 * node never stops trying. */
bool libcluster_spells_default(const struct setting_def *def, const char *text, size_t len);

/* Whether the key is an option of libcluster's that a C node accepts and does not need: it never disconnects a node
 * that is no longer listed, and has a limit of its own for discovered names. */
bool libcluster_is_needless(const char *section, const char *key);

/* Says why an unknown key of libcluster's has no setting, or returns NULL. A NULL section is the top level. */
const char *libcluster_explain_key(const char *section, const char *key);

#endif
