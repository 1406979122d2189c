/* Whether other nodes can find this one by the host in its name. */
#ifndef CLI_CLIENT_REACH_H
#define CLI_CLIENT_REACH_H

/* Looks the host up, aside, since that may take seconds, and says on stderr if it is not known, or no address of this
 * machine. It may be right all the same, as where a port is forwarded; so this is a warning. */
void reach_check(const char *node);

#endif
