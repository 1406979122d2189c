/* Tests of the table of the busiest subjects, which are the users that tokens name. */

#include <mesh/pattern.h>

#include "base/term/local_buf.h"
#include "gateway/http/subjects.h"
#include "support/check.h"

static struct subjects all = {.lock = PTHREAD_MUTEX_INITIALIZER};

TEST(a_heavy_subject_is_found_among_many_and_then_fades)
{
    char name[200];
    uint64_t per_s;
    LOCAL_BUF(report);
    for (unsigned second = 0; second < 20; second++) {
        for (unsigned i = 0; i < 1000; i++) {
            snprintf(name, sizeof name, "user-%u-%0*u", 1000 * second + i, (int)(i % 150), 0);
            subjects_count(&all, mesh_str(name), 1);
            if (i % 100 == 0)
                subjects_count(&all, mesh_str("eve"), 16);
        }
        mesh_buf_clear(&report);
        assert_int_equal(subjects_report(&all, &report), MESH_OK);
    }
    assert_int_equal(mesh_match(mesh_buf_term(&report), "[%{subject: \"eve\", per_s: ~u}]", &per_s), MESH_OK);
    assert_in_range(per_s, 160 - 1160 / SUBJECTS_TRACKED - 1, 160);
    for (unsigned second = 0; second < 25; second++) {
        subjects_count(&all, mesh_str(""), 5);
        mesh_buf_clear(&report);
        assert_int_equal(subjects_report(&all, &report), MESH_OK);
    }
    assert_int_equal(mesh_match(mesh_buf_term(&report), "[%{subject: \"\", per_s: 5}]"), MESH_OK);
}

TEST(the_longest_subjects_are_reported_whole_and_apart)
{
    static struct subjects two = {.lock = PTHREAD_MUTEX_INITIALIZER};
    char name[255];
    mesh_bytes top;
    LOCAL_BUF(report);
    memset(name, 'a', sizeof name);
    subjects_count(&two, (mesh_bytes){name, sizeof name}, 4);
    name[sizeof name - 1] = 'b';
    subjects_count(&two, (mesh_bytes){name, sizeof name}, 8);
    assert_int_equal(subjects_report(&two, &report), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&report), "[%{subject: ~b, per_s: 2}, %{per_s: 1}]", &top), MESH_OK);
    assert_int_equal(top.len, sizeof name);
    assert_memory_equal(top.data, name, sizeof name);
}
