/* Fuzz target for cron expressions. A rejected expression must have a reason. An accepted one must have a next time,
 * which matches the expression according to the C library. */
#include "fuzz/fuzz.h"

#include <stdlib.h>
#include <time.h>

#include "base/calendar/cron.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cron cron;
    struct tm tm;
    mesh_reason why = {""};
    if (cron_parse((mesh_bytes){data, size}, &cron, &why) != MESH_OK) {
        if (why.text[0] == '\0')
            abort();
        return 0;
    }
    const int64_t after_s = (int64_t)size * 99999989;
    const time_t at_s = cron_next(&cron, &(struct tzif){0}, after_s);
    if (at_s <= after_s || gmtime_r(&at_s, &tm) == NULL || tm.tm_sec != 0)
        abort();
    const uint64_t day = cron.bits[CRON_DAY] >> tm.tm_mday, weekday = cron.bits[CRON_WEEKDAY] >> tm.tm_wday;
    if ((cron.bits[CRON_MINUTE] >> tm.tm_min & cron.bits[CRON_HOUR] >> tm.tm_hour &
         cron.bits[CRON_MONTH] >> (tm.tm_mon + 1) & (cron.either_day ? day | weekday : day & weekday) & 1) == 0)
        abort();
    return 0;
}
