/* For cron_times_test.py. Reads lines "AFTER UNTIL ZONE EXPRESSION", and prints a line with the times in between. All
 * times are in seconds since 1970. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/cron.h>

int main(void)
{
    char line[512];
    while (fgets(line, sizeof line, stdin) != NULL) {
        char *at = line;
        uint64_t at_ms = strtoull(at, &at, 10) * 1000;
        const uint64_t until_ms = strtoull(at, &at, 10) * 1000;
        const char *zone = strtok_r(at, " ", &at);
        mesh_reason why;
        int rc;
        while ((rc = mesh_cron_next(at, zone, at_ms, &at_ms, &why)) == MESH_OK && at_ms <= until_ms)
            printf("%" PRIu64 " ", at_ms / 1000);
        puts(rc == MESH_OK ? "" : why.text);
    }
    return 0;
}
