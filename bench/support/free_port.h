/* A port for a node or a gateway that another one must know before it starts. */
#ifndef MESH_BENCH_FREE_PORT_H
#define MESH_BENCH_FREE_PORT_H

#include <arpa/inet.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

/* Returns a port of 127.0.0.1 that is free at this moment, or ends the program with exit code 1. */
static inline uint16_t bench_free_port(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof at;
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&at, len) != 0 || getsockname(fd, (struct sockaddr *)&at, &len) != 0) {
        perror("no free port");
        exit(1);
    }
    close(fd);
    return ntohs(at.sin_port);
}

#endif
