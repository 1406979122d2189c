/* Fuzz target for TZif files and their TZ strings. In any accepted zone, periods and cron times must move forward. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "base/calendar/civil.h"
#include "base/calendar/cron.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const int64_t times_s[] = {0, 1774746000, 4102444799, CIVIL_END_S - 1};
    struct tzif zone;
    struct cron fixed, hourly;
    if (!tzif_parse((mesh_bytes){data, size}, &zone))
        return 0;
    if (cron_parse(mesh_str("30 2 * * *"), &fixed, NULL) != MESH_OK ||
        cron_parse(mesh_str("@hourly"), &hourly, NULL) != MESH_OK)
        abort();
    for (size_t i = 0; i < sizeof times_s / sizeof *times_s; i++) {
        const struct tzif_period period = tzif_period_at(&zone, times_s[i]);
        if (period.until_s <= times_s[i] || abs(period.offset_s) >= TZIF_OFFSET_MAX_S ||
            cron_next(&fixed, &zone, times_s[i]) <= times_s[i] || cron_next(&hourly, &zone, times_s[i]) <= times_s[i])
            abort();
    }
    return 0;
}
