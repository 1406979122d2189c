/* The terms of the doubles that are not finite. A BEAM refuses them as floats, so they are the atoms that Elixir's Nx
 * and Explorer use: :infinity, :neg_infinity and :nan. The sign and the payload of a NaN are not kept. */
#ifndef BASE_TERM_NONFINITE_H
#define BASE_TERM_NONFINITE_H

#include <math.h>

#include "base/util/bytes.h"

enum { NONFINITE_TERM_BYTES = sizeof "neg_infinity" + 1 }; /* the encoded size of the longest of these atoms */

/* Returns the name of the atom for a value that is not finite. */
static inline mesh_bytes nonfinite_name(double value)
{
    return mesh_str(isnan(value) ? "nan" : value > 0 ? "infinity" : "neg_infinity");
}

/* If a name is that of one of these three atoms, sets *value to its double and returns true. */
static inline bool nonfinite_read(mesh_bytes name, double *value)
{
    const double values[] = {HUGE_VAL, -HUGE_VAL, (double)NAN};
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        if (bytes_equal(name, nonfinite_name(values[i]))) {
            *value = values[i];
            return true;
        }
    }
    return false;
}

#endif
