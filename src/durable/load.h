/* The limit on concurrent loads of durable processes. durable.h declares the functions of load.c. */
#ifndef DURABLE_LOAD_H
#define DURABLE_LOAD_H

#include <stdint.h>

/* Loads count as stalled when their queue has not advanced for this long. Tests change it. */
extern uint32_t durable_load_stall_ms;

#endif
