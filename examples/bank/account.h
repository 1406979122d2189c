/* The bank's durable Account module. */
#ifndef BANK_ACCOUNT_H
#define BANK_ACCOUNT_H

#include <mesh.h>

extern const mesh_module account;

#endif
