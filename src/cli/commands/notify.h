/* Tells systemd how the program is (sd_notify(3)); without NOTIFY_SOCKET in the environment, nobody. */
#ifndef CLI_COMMANDS_NOTIFY_H
#define CLI_COMMANDS_NOTIFY_H

/* state: "READY=1", "STOPPING=1". */
void notify_systemd(const char *state);

#endif
