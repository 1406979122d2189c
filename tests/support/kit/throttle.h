/* Gives the links of the test kit a bandwidth.
 *
 * Messages pass through the outbox of a real link, so its rules of order and its limits apply. Each of its batches
 * takes the time that its bytes need, and then yields the messages that it completes. Used by the test's thread. */
#ifndef TESTS_SUPPORT_KIT_THROTTLE_H
#define TESTS_SUPPORT_KIT_THROTTLE_H

#include <stddef.h>
#include <stdint.h>

/* Applies to each direction of the later links of this test. backlog_bytes limits its queued small messages, and
 * likewise the large ones; 0: as on a real link. */
void throttle_links(uint64_t bytes_per_s, size_t backlog_bytes);

#endif
