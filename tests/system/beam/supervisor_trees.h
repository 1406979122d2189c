/* Differential test of supervision trees in C and on a BEAM, run by supervisor_beam_test.c. */
#ifndef TESTS_SYSTEM_SUPERVISOR_TREES_H
#define TESTS_SYSTEM_SUPERVISOR_TREES_H

struct beam;

/* Builds the same random trees of GenServers under OTP's Supervisor, and of C processes under mesh_supervisor_start. In
 * both, the same processes exit with the same reasons, or refuse to start. Fails unless both trees start and stop the
 * same processes in the same order. */
void trees_compare(const struct beam *beam);

#endif
