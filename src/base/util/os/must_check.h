/* A function attribute for calls that request a resource from the operating system. */
#ifndef BASE_UTIL_OS_MUST_CHECK_H
#define BASE_UTIL_OS_MUST_CHECK_H

/* Marks a function that can fail for lack of a resource. Ignoring its result is a warning, in gcc even with a cast. */
#define MUST_CHECK __attribute__((warn_unused_result))

#endif
