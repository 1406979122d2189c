/* Gives the links of the test kit a bandwidth.
 *
 * Messages pass through the outbox of a real link, so its rules of order and its limits apply. Each of its batches
 * takes the time that its bytes need, and then yields the messages that it completes. Used by the test's thread. */
#ifndef TESTS_SUPPORT_KIT_THROTTLE_H
#define TESTS_SUPPORT_KIT_THROTTLE_H

#include <stddef.h>
#include <stdint.h>

/* Limits each direction of the links that this test creates from now on. backlog_bytes limits the queued small
 * messages, and separately the large ones. With 0, the limits are those of a real link. */
void throttle_links(uint64_t bytes_per_s, size_t backlog_bytes);

#endif
