/* Declarations of the subcommands of the `mesh` program. Each has an entry in main.c. The parser
 * (commands/invocation.h) and the help follow from a declaration, and manual pages and completion from the help. */
#ifndef CLI_CONFIG_COMMAND_H
#define CLI_CONFIG_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <mesh/error.h>

/* Exit codes. */
enum {
    EXIT_DONE = 0,
    EXIT_FAILED = 1,      /* the operation failed; the reason is on stderr */
    EXIT_USAGE = 2,       /* the command line or the configuration is invalid */
    EXIT_DIFFERENCES = 3, /* mesh check has found a harmful change */
};

enum flag_kind {
    FLAG_SWITCH,  /* the field is a bool */
    FLAG_TEXT,    /* the field is a const char *, which is NULL if the flag is absent */
    FLAG_NUMBER,  /* the field is a uint32_t from 1 to `max`, or `fallback` if the flag is absent */
    FLAG_LIST,    /* the field is a const char ** with each value, and then NULL */
    FLAG_SETTING, /* the node setting of this name, which needs no field */
};

/* A table of flags ends with an entry without a name. */
struct flag {
    const char *name;  /* the flag's name, without dashes */
    const char *value; /* placeholder in the help; NULL for a switch */
    const char *help;
    enum flag_kind kind;
    size_t offset;  /* the offset of the flag's field in the command's options */
    bool in_client; /* the field is in struct client instead */
    bool last_wins; /* a text or number may be given several times */
    uint32_t max, fallback;
    const char *needs; /* a flag that must be given with this one */
};

/* Initializes `kind` and `offset` from a field's type and position. */
#define FLAG_FIELD(type, field) .kind = FLAG_KIND_OF(((type *)0)->field), .offset = offsetof(type, field)
#define FLAG_KIND_OF(x)                                                                                                \
    _Generic((x), bool : FLAG_SWITCH, const char * : FLAG_TEXT, uint32_t : FLAG_NUMBER, const char ** : FLAG_LIST)

/* The positional arguments of a command. */
struct command_words {
    size_t min, max;
    size_t of_process;       /* how many of the arguments capability, module and id come first; they are validated */
    bool are_files, is_node; /* with is_node, the first argument names the target unless --node is given */
    /* The error text after "expected" if there are too few arguments. It is not needed for those that name a
     * process. */
    const char *missing;
    const char *surplus; /* replaces the error "unexpected argument %s"; may omit the %s */
};

enum command_trait {
    COMMAND_CLIENT = 1,             /* has the flags that select a node, and is connected before it runs */
    COMMAND_CONNECTS_ITSELF = 2,    /* a client that calls client_connect when it needs to */
    COMMAND_OFFLINE = 4,            /* a client that also works on --store */
    COMMAND_SETTINGS = 8,           /* accepts the flags of all node settings */
    COMMAND_LISTS_SETTINGS = 16,    /* its help lists the node settings, apart from the gateway's */
    COMMAND_LISTS_GATEWAY = 32,     /* its help lists the gateway's settings too */
    COMMAND_HIDES_URLS = 64,        /* it accepts a URL as a path, and hides the credentials in its own reports */
    COMMAND_UNCHECKED_OUTPUT = 128, /* a failed write to stdout is harmless, or the command reports it */
    COMMAND_VIEWS_CLUSTER = 256     /* a client that gets the list of the target and its peers */
};

struct invocation;

struct command {
    const char *name;
    const char *usage;       /* the rest of the usage line: "FILE [--json]" */
    const char *summary;     /* one line, without a full stop */
    const char *description; /* paragraphs, with a newline at the end */
    unsigned traits;
    struct command_words words;
    const struct flag *shared_flags, *flags; /* either may be NULL */
    size_t options_size;                     /* the size of the zeroed struct that receives the flags */
    uint32_t timeout_ms;                     /* default of a client's --timeout-ms; 0 for the usual one */

    /* Both return an exit code. `check` validates the command line before a client connects, and may be NULL. */
    int (*check)(struct invocation *in);
    int (*run)(struct invocation *in);
};

/* Prints "mesh COMMAND: ", the message and the usage line to stderr. Returns EXIT_USAGE. */
int command_usage_error(const struct command *command, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Like command_usage_error, and appends ", got" and the value, without any password. */
int command_bad_value(const struct command *command, const char *value, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Prints "mesh COMMAND: " and the message to stderr. Returns EXIT_FAILED. */
int command_fail(const struct command *command, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Flushes stdout and returns `code`. If any write to stdout failed, prints an error and returns EXIT_FAILED. */
int command_finish(const struct command *command, int code);

#endif
