/* Effective configuration of a node: merges flags, environment and file, then derives the node name and secrets. */
#ifndef CLI_CONFIG_RESOLVE_H
#define CLI_CONFIG_RESOLVE_H

#include <mesh/term.h>

#include "cli/config/command.h"
#include "cli/config/identity.h"

struct jwt_keys;

/* How a command treats a missing ~/.erlang.cookie. */
enum resolve_missing_cookie {
    RESOLVE_COOKIE_NEEDED,  /* a client fails, since no node would accept a new cookie */
    RESOLVE_COOKIE_CREATED, /* a node creates it, as erl does */
    RESOLVE_COOKIE_CHECKED  /* a check fails only where a node would, and writes nothing */
};

struct resolved {
    struct settings settings;
    const char *file;          /* configuration file, or NULL */
    char node[MESH_NAME_SIZE]; /* full name; "" for an unnamed node, which needs no cookie */
    char cookie_file[4096];    /* "" if the cookie is set directly */
    char cookie[COOKIE_SIZE];
    char old_cookie[COOKIE_SIZE]; /* "" if there is none */
    /* Selects the settings that the command takes from the file and the environment; NULL selects all. The others may
     * depend on flags, variables and files that only a node has, so they keep their defaults. */
    bool (*uses)(const struct settings *s, enum setting which);
    enum resolve_missing_cookie missing_cookie;
    bool has_new_cookie;   /* cookie_file was missing, and this program has created it or a node would */
    bool has_new_store;    /* the file's relative store path was made absolute, and no store is there yet */
    bool has_unused_store; /* the file or the environment has a store that `uses` has left out */
    bool file_has_cookie;  /* the file sets a cookie, even if a flag or a variable overrides it */
};

/* Frees the settings and wipes the cookies. A zeroed struct is empty. */
void resolved_fini(struct resolved *r);

/* Merges the environment and the file into the settings from flags, validates them, and determines name, cookie and
 * tokens. Prints errors to stderr. Returns EXIT_DONE or EXIT_USAGE. */
int resolve(struct resolved *r, const struct command *command);

/* For a command that starts no node: uses the file in MESH_CONFIG, unless one was given. */
void resolve_default_file(struct resolved *r);

/* The two steps of resolve: the merge, and the rest. */
int resolve_sources(struct resolved *r, const struct command *command);
int resolve_node(struct resolved *r, const struct command *command);

/* Reads the file of SETTING_JWT_KEY_FILE, which must be set. Prints an error and returns NULL if it is unusable. */
struct jwt_keys *resolve_keys(const struct resolved *r, const struct command *command);

/* Determines only the cookies, for a client that was given no node name. */
int resolve_cookie(struct resolved *r, const struct command *command);

/* Returns the setting whose cookie is too short for this node (base/util/defs/cookie.h), and explains that in *reason.
 * Returns SETTING_COUNT if there is none. */
enum setting resolve_find_short_cookie(const struct resolved *r, mesh_reason *reason);

/* Rejects cluster settings on an unnamed node, which would otherwise silently run alone, and a cookie that is too
 * short for a named one. */
int resolve_start(const struct resolved *r, const struct command *command);

/* Says that the cookie file has been created, if so. */
void resolve_note_new_cookie(const struct resolved *r, const struct command *command);

/* Warns about misspelled variables, and about capability names that were probably meant as an atom (":game") or as an
 * option ("shards=64"), which YAML's [a,b] separates from its name. Applying that option would move the shards of a
 * running cluster. */
void resolve_warn_mistakes(const struct settings *s, const char *command);

/* Prints a problem with the source of the setting: file and line, variable, or flag. `line` is that of an item of a
 * list, or 0 for the setting's own. */
void resolve_print_problem(mesh_log_level level, const struct resolved *r, const struct command *command,
                           enum setting which, unsigned line, const mesh_reason *reason);

/* Expands ~/ in an allocated path. A relative path from the configuration file (`config`, or NULL) is resolved against
 * that file's directory if it exists there, and otherwise against the working directory. */
void resolve_path(char **written, const char *config);

#endif
