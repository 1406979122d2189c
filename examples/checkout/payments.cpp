// A stand-in for a payment provider, which approves up to 1,000.00. A real one would send an HTTP request.
#include "payments.hpp"

payment charge(const std::string &, const std::string &, std::int64_t cents)
{
    return cents <= 100000 ? payment::approved : payment::declined;
}
