/* Stands for the inline functions of a program or plugin that was built with the headers of 0.3, where an invocation
 * has another layout. A linker prefers these definitions, so the current headers must not refer to their symbols. */
#include <stdlib.h>

/* mesh::detail::read_argument<0, int> */
void earlier_read_argument(void) __asm__(
    "_ZN4mesh6detail13read_argumentILm0EiEEiRNS0_10invocationERNS0_8argumentIXT_ET0_EE");

void earlier_read_argument(void)
{
    abort();
}
