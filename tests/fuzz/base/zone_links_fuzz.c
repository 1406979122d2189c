/* Fuzz target for tzdata.zi. The input's first line is a zone name. The extracted links must be stable, and must
 * resolve that name to the same target as the whole text does. */
#include "fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "base/calendar/zones.h"
#include "base/util/bytes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *newline = size > 0 ? memchr(data, '\n', size) : NULL;
    if (newline == NULL)
        return 0;
    const mesh_bytes text = {data, size}, name = {data, (size_t)(newline - data)};
    char *links = malloc(size), *again = malloc(size), few[32];
    if (links == NULL || again == NULL)
        abort();
    const mesh_bytes extracted = {links, zone_links_extract(text, links, size)};
    if (!bytes_equal(extracted, (mesh_bytes){again, zone_links_extract(extracted, again, size)}) ||
        !bytes_equal(zone_links_find(text, name), zone_links_find(extracted, name)) ||
        zone_links_extract(text, few, sizeof few) > sizeof few)
        abort();
    free(links);
    free(again);
    return 0;
}
