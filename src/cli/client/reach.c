#include "cli/client/reach.h"

#include <netdb.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/text/notes.h"

/* What can be bound is an address of this machine. */
static bool reach_is_here(const struct addrinfo *a)
{
    const int fd = socket(a->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool here = fd >= 0 && bind(fd, a->ai_addr, a->ai_addrlen) == 0;
    if (fd >= 0)
        close(fd);
    return here;
}

static void *reach_look(void *arg)
{
    char *node = arg;
    const char *host = strchr(node, '@') + 1;
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM};
    struct addrinfo *all = NULL;
    const int rc = getaddrinfo(host, NULL, &hints, &all);
    bool here = false;
    for (const struct addrinfo *a = all; a != NULL && !here; a = a->ai_next)
        here = reach_is_here(a);
    if (rc != 0)
        notes_say(MESH_LOG_WARN, "run", "nodes of other machines cannot find %s: its host is not known here (%s)", node,
                  gai_strerror(rc));
    else if (!here)
        notes_say(MESH_LOG_WARN, "run", "other nodes may not find %s: its host is no address of this machine", node);
    if (all != NULL)
        freeaddrinfo(all);
    free(node);
    return NULL;
}

void reach_check(const char *node)
{
    pthread_t thread;
    char *copy = strchr(node, '@') != NULL ? strdup(node) : NULL;
    if (copy == NULL || pthread_create(&thread, NULL, reach_look, copy) != 0)
        free(copy);
    else
        pthread_detach(thread);
}
