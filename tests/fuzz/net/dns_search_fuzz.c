/* Fuzz target for the search list. The input is used as resolv.conf, and as each of the other sources. */
#include <stdlib.h>
#include <string.h>

#include "fuzz/fuzz.h"
#include "net/discovery/dns/dns.h"

static void check(struct dns_search_sources sources)
{
    static const char name[] = "game.prod";
    struct dns_search_names out;
    size_t itself = 0;
    dns_search_expand(&sources, name, &out);
    for (size_t i = 0; i < out.count; i++) {
        if (strncmp(out.names[i], name, strlen(name)) != 0 || strlen(out.names[i]) > DNS_NAME_MAX_BYTES)
            abort();
        itself += strcmp(out.names[i], name) == 0;
    }
    if (itself != 1 || out.count > DNS_SEARCH_DOMAINS_MAX + 1)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(1, size + 1);
    if (text == NULL)
        abort();
    if (size > 0)
        memcpy(text, data, size);
    check((struct dns_search_sources){.file = text});
    check((struct dns_search_sources){.local_domain = text, .options = text});
    check((struct dns_search_sources){.host = text});
    free(text);
    return 0;
}
