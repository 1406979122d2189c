/* The values of the node settings of the `mesh` program.
 *
 * Precedence: flag, environment, file, default. Each value records its source for check-config and error messages. A
 * source may give a setting only once. A list replaces the list of a lower source. Of mutually exclusive settings (name
 * and sname), either one overrides both in a lower source.
 *
 * Does no I/O. Not thread-safe. */
#ifndef CLI_CONFIG_SETTINGS_H
#define CLI_CONFIG_SETTINGS_H

#include <mesh/error.h>
#include <mesh/placement.h>

#include "cli/config/setting_defs.h"
#include "cli/text/scalar.h"

enum setting_origin { FROM_DEFAULT, FROM_FILE, FROM_VARIABLE, FROM_FLAG };

struct setting_value {
    enum setting_origin origin;
    unsigned line; /* line in the file, from 1; 0 for other sources */
    uint64_t number;
    char *text;
    char **list;
    unsigned *lines; /* the line of each item of `list` */
    size_t count;    /* length of list */
    char *problem;   /* why the file's value has no valid expansion here, or NULL; see config_defer */
};

struct capability_setting {
    char *name;
    mesh_strategy strategy;
    uint32_t shards;
    uint32_t weight;
};

struct settings {
    struct setting_value values[SETTING_COUNT];
    struct capability_setting *capabilities;
    size_t capability_count;
    bool defers_variables; /* a ${NAME} that is unset or invalid sets the value's `problem`, and parsing goes on */
};

void settings_init(struct settings *s);
void settings_fini(struct settings *s);

/* Returns a setting to its default. */
void settings_reset(struct settings *s, enum setting which);

/* Records a setting's source; call it before storing the value or list items. Returns false and sets `reason` if this
 * setting or another of its group is already set. */
bool settings_begin(struct settings *s, enum setting which, enum setting_origin origin, unsigned line,
                    mesh_reason *reason);

/* Parses len arbitrary bytes as the value or the next list item. A capability is NAME[,OPTION=VALUE]... If the
 * text is invalid, returns false with the reason "expected ..., got ...". */
bool settings_put(struct settings *s, enum setting which, const char *text, size_t len, mesh_reason *reason);

/* Adds all items to a list setting of any kind. Requires settings_begin. Accepts the output of check-config: items
 * separated by spaces or commas, options after their capability ("game,weight=2 chat"), and "none" for no items.
 * HTTP headers contain both, and are separated by line breaks. Services are separated by unescaped spaces. */
bool settings_put_all(struct settings *s, enum setting which, const char *text, size_t len, mesh_reason *reason);

/* Describes the valid values, such as "a number from 1 to 65535". Returns `out`. */
const char *setting_expected(enum setting which, char *out, size_t size);

/* Parses the value of the option `key`, a number from 1 to max. */
bool settings_put_count(const char *key, uint32_t max, const char *text, size_t len, uint32_t *out,
                        mesh_reason *reason);

/* Whether the text begins with strategy=, shards= or weight=. */
bool capability_begins_with_option(mesh_bytes text);

/* Parses the option "name", "strategy", "shards" or "weight" into an initially zeroed capability. Returns false and
 * sets `reason` for an invalid key or value. The caller detects duplicates. */
bool capability_put(struct capability_setting *capability, const char *key, const char *text, size_t len,
                    mesh_reason *reason);

/* Adds a named capability after settings_begin. Fails on a duplicate name or a full list. Takes ownership of
 * capability->name even on failure. */
bool settings_add_capability(struct settings *s, struct capability_setting *capability, mesh_reason *reason);

/* Moves the settings that `over` lacks from `under`, and empties `under`. */
void settings_merge(struct settings *over, struct settings *under);

/* Return the value or its default. An unset string is NULL; a number is 0 if the library chooses the default. */
const char *settings_text(const struct settings *s, enum setting which);
uint64_t settings_number(const struct settings *s, enum setting which);
uint32_t settings_u32(const struct settings *s, enum setting which); /* for a setting whose range fits */
const char *settings_name(const struct settings *s);                 /* name or sname */
bool settings_on(const struct settings *s, enum setting which);

/* Returns whether the setting has been given, or an alternative to it, such as cookie-file for cookie. */
bool settings_group_is_given(const struct settings *s, enum setting which);

/* Returns the first active setting that requires a node name, such as a discovery strategy, or SETTING_COUNT. */
enum setting settings_find_cluster_only(const struct settings *s);

/* Checks the dependencies between settings. On failure, returns false and sets `reason` and the offending setting. */
bool settings_check(const struct settings *s, enum setting *which, mesh_reason *reason);

#endif
