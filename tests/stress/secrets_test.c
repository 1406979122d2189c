/* Stress test: no call fails when two threads set the same new secrets. */
#include <pthread.h>

#include "actor/fetch/services.h"
#include "support/check.h"

enum { NAMES = 2000 };

struct setter {
    struct services *services;
    pthread_barrier_t *start;
    unsigned failures;
};

static void *set_secrets(void *arg)
{
    struct setter *setter = arg;
    pthread_barrier_wait(setter->start);
    for (int i = 0; i < NAMES; i++) {
        char name[16];
        mesh_reason why = {0};
        snprintf(name, sizeof name, "n%d", i);
        const int rc = services_add_secret(setter->services, name, NULL, mesh_str("value"), &why);
        setter->failures += rc != MESH_OK || why.text[0] != '\0';
    }
    return NULL;
}

TEST(two_threads_may_set_the_same_new_secret)
{
    pthread_barrier_t start;
    pthread_t other;
    struct setter first = {.services = services_create(NULL), .start = &start}, second = first;
    assert_int_equal(pthread_barrier_init(&start, NULL, 2), 0);
    assert_int_equal(pthread_create(&other, NULL, set_secrets, &second), 0);
    set_secrets(&first);
    pthread_join(other, NULL);
    pthread_barrier_destroy(&start);
    services_destroy(first.services);
    assert_int_equal(first.failures + second.failures, 0);
}
