/* See beside.h. The process that is started detaches itself (epmd.c): the one that is waited for ends at once. */
#include "cli/commands/beside.h"

#include <inttypes.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <mesh/admin.h>

enum { BESIDE_LOOKS = 200, BESIDE_PAUSE_NS = 10000000 }; /* two seconds */

static bool beside_is_missing(uint16_t port)
{
    mesh_names *names = NULL;
    mesh_reason reason = {""};
    const int rc = mesh_epmd_names(NULL, port, &names, &reason);
    mesh_names_free(names);
    return rc == MESH_ESYSTEM && strstr(reason.text, "refused") != NULL;
}

static bool beside_spawn(uint16_t port)
{
    const char *address = getenv("ERL_EPMD_ADDRESS");
    char *words[8] = {"mesh", "epmd", "--while-used"}, at[16], where[512];
    size_t count = 3;
    int status;
    pid_t pid;
    if (port != 0) {
        snprintf(at, sizeof at, "--port=%u", (unsigned)port);
        words[count++] = at;
    }
    if (address != NULL && address[0] != '\0') {
        if ((size_t)snprintf(where, sizeof where, "--address=%s", address) >= sizeof where)
            return false;
        words[count++] = where;
    }
    return posix_spawn(&pid, "/proc/self/exe", NULL, NULL, words, environ) == 0 && waitpid(pid, &status, 0) == pid &&
           status == 0;
}

void beside_start(const struct settings *s)
{
    const uint16_t port = (uint16_t)settings_number(s, SETTING_EPMD_PORT);
    if (settings_on(s, SETTING_NO_EPMD) || !beside_is_missing(port) || !beside_spawn(port))
        return;
    for (int i = 0; i < BESIDE_LOOKS && beside_is_missing(port); i++)
        nanosleep(&(struct timespec){.tv_nsec = BESIDE_PAUSE_NS}, NULL);
}
