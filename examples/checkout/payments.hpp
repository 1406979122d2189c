// The payment provider of the checkout. payments.cpp is a stand-in for `mesh run`, and the test has its own.
#ifndef PAYMENTS_HPP
#define PAYMENTS_HPP

#include <cstdint>
#include <string>

enum class payment { approved, declined, unavailable };

// Charges a customer, and blocks until the provider answers. A repeated key charges nothing, and has the same outcome.
payment charge(const std::string &key, const std::string &customer, std::int64_t cents);

#endif
