/* Runs a subcommand from its declaration (config/command.h): parses the command line, connects a client, and calls the
 * command's functions. */
#ifndef CLI_COMMANDS_INVOCATION_H
#define CLI_COMMANDS_INVOCATION_H

#include "cli/client/client.h"

/* A parsed command line. The parser owns all of it. */
struct invocation {
    const char **words;         /* the positional arguments; absent ones are NULL */
    const char **setting_words; /* the flags of node settings but --module, with their values, and then NULL */
    void *options;              /* the struct of the command's own flags */
    struct client *client;      /* holds the settings of any command, and the connection of a client command */
    struct view view;           /* the target and its peers, if the command has COMMAND_VIEWS_CLUSTER */
};

/* Like FLAG_FIELD, for a field of struct client. */
#define CLIENT_FIELD(field) FLAG_FIELD(struct client, field), .in_client = true

/* Takes the arguments after the command's name, and returns the exit code. */
int invocation_run(const struct command *command, int count, char **words);

void invocation_help(const struct command *command, FILE *to);

#endif
