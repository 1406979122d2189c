/* The commands of the `mesh` program. main.c lists them in groups. */
#ifndef CLI_COMMANDS_COMMANDS_H
#define CLI_COMMANDS_COMMANDS_H

#include "cli/config/command.h"

extern const struct command command_run, command_shell, command_epmd, command_check_config, command_new, command_rescue,
    command_reclaim, command_certificates, command_export, command_import, command_token, command_dev, command_check;
extern const struct command command_nodes, command_capabilities, command_ring, command_call, command_cast, command_show,
    command_stats, command_ps, command_drain, command_reload, command_top, command_backup, command_ids,
    command_activate, command_forget, command_dashboard, command_letters, command_describe, command_doctor, command_log,
    command_tables;

#endif
