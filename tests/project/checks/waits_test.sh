#!/bin/sh
# Checks that no wait in src/ uses the wall clock, where a step would prolong it or end it early. Each rule names calls
# that do so, with the files that may have them. A sample shows that the rule still finds such a call.
set -eu
cd "$(dirname "$0")/../../.."
status=0

# forbid PATTERN SAMPLE REMEDY [ALLOWED]: ALLOWED is a pattern for FILE:LINE:TEXT.
forbid() {
    echo "$2" | grep -qE "$1" || { echo "the pattern $1 misses $2" && status=1; }
    found=$(grep -rnE --include='*.[ch]' --include='*.[ch]pp' "$1" src include | grep -vE "${4:-^$}") || return 0
    printf '%s\n    %s\n' "$found" "$3"
    status=1
}

forbid '\<((sem|mq|mtx|cnd)_timed|pthread_(timedjoin|mutex_timed|rwlock_timed))' 'sem_timedwait(&s, &until)' \
    'This call has a deadline on the wall clock. Use its variant that takes CLOCK_MONOTONIC.'
forbid '\<pthread_cond_timedwait\>' 'pthread_cond_timedwait(c, l, &until)' \
    'Use wait_for_change, or pthread_cond_clockwait with CLOCK_MONOTONIC.' \
    '^src/(base/util/threads/wait|store/postgres/postgres_connection)\.c:'
forbid '\<(pthread_cond_init|PTHREAD_COND_INITIALIZER)\>' 'pthread_cond_init(&c, NULL)' \
    'A condition variable has the wall clock by default. Use wait_init_cond.' \
    '^src/(base/util/threads/wait\.c:.*&monotonic|gateway/)'
forbid 'CLOCK_(REALTIME|TAI)' 'timerfd_create(CLOCK_REALTIME, 0)' \
    'The wall clock may only be read, with clock_gettime or os_clock_ns.' \
    '(clock_gettime|os_clock_ns)\(CLOCK_REALTIME[,)]|^src/base/util/clock\.h:'
forbid '(until|deadline)\w* = .*(CLOCK_REALTIME|clock_wall_|\<time\()' 'until_ms = clock_wall_ms() + 5' \
    'Compute a deadline from the monotonic clock.'
exit $status
