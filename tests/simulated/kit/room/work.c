/* Simulated computation: see work.h. */
#include "simulated/kit/room/work.h"

#include "base/util/durations.h"
#include "base/util/threads/simulation.h"

void work(int ms)
{
    simulation_here()->now_ns += (uint64_t)ms * NS_PER_MS;
}
