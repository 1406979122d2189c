/* The part of a module file that gives its workloads to the harness. */
#include "counts.h"

__attribute__((constructor)) static void offer_workloads(void)
{
    counts_loaded = counts_workloads;
}
