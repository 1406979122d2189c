/* Time zones of a test's own, so that it does not depend on tzdata. */
#ifndef TESTS_SUPPORT_ZONE_FILE_H
#define TESTS_SUPPORT_ZONE_FILE_H

#include "support/check.h"

#include "support/store/folder.h"

#define ZONE_CENTRAL_EUROPE "CET-1CEST,M3.5.0,M10.5.0/3"

/* Writes a TZif file that has only a TZ string into the test's folder, and makes that the directory of zones. */
static inline void zone_file_write(const char *name, const char *rule)
{
    static const char block[44 + 6 + 1] = {'T', 'Z', 'i', 'f', '2', [39] = 1, [43] = 1};
    FILE *file = fopen(folder_path(name), "w");
    assert_non_null(file);
    for (int i = 0; i < 2; i++)
        assert_int_equal(fwrite(block, sizeof block, 1, file), 1);
    fprintf(file, "\n%s\n", rule);
    assert_int_equal(fclose(file), 0);
    assert_int_equal(setenv("TZDIR", folder_path(""), 1), 0);
}

/* Writes the folder's tzdata.zi. */
static inline void zone_file_write_links(const char *text)
{
    FILE *file = fopen(folder_path("tzdata.zi"), "w");
    assert_non_null(file);
    fputs(text, file);
    assert_int_equal(fclose(file), 0);
}

#endif
