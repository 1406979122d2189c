/* Lets a handler in the test kit hold its worker for some time, like one that computes. */
#ifndef TESTS_SIMULATED_KIT_ROOM_WORK_H
#define TESTS_SIMULATED_KIT_ROOM_WORK_H

#ifdef __cplusplus
extern "C" {
#endif

/* Advances the simulated clock, and runs nothing. */
void work(int ms);

#ifdef __cplusplus
}
#endif

#endif
