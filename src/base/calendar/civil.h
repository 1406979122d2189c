/* Dates of the Gregorian calendar, as days since 1 January 1970, and helpers for parsing them. Pure functions. */
#ifndef BASE_CALENDAR_CIVIL_H
#define BASE_CALENDAR_CIVIL_H

#include <stdbool.h>
#include <stdint.h>

enum { CIVIL_DAY_S = 86400 };

#define CIVIL_END_S INT64_C(253402300800) /* 1 January of the year 10000, as Unix time */
#define CIVIL_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

/* Returns the first day of a month, in days since 1970. Months count from 1; month 13 is the next January. */
static inline int64_t civil_first_day(int year, int month)
{
    /* Years are counted from March, so that the leap day comes last. Each run of five months then has 153 days. */
    const int64_t y = year - (month <= 2), m = (month + 9) % 12;
    return y * 365 + y / 4 - y / 100 + y / 400 + (m * 153 + 2) / 5 - 719468;
}

static inline int64_t civil_day_of(int64_t time_s)
{
    return time_s / CIVIL_DAY_S - (time_s % CIVIL_DAY_S < 0);
}

static inline int civil_year_of(int64_t day)
{
    int year = 1968 + (int)(day * 400 / 146097); /* an estimate that is at most three years too early */
    while (civil_first_day(year + 1, 1) <= day)
        year++;
    return year;
}

/* Returns the day of the week, from 0 for Sunday. */
static inline int civil_weekday(int64_t day)
{
    return (int)((day % 7 + 11) % 7);
}

static inline bool civil_skip(const char **at, char c)
{
    const bool found = **at == c;
    *at += found;
    return found;
}

/* Reads a decimal number at *at, and advances. Returns -1 for anything but a number from min to max. */
static inline int civil_read_number(const char **at, int min, int max)
{
    const char *start = *at;
    int number = 0;
    for (; number <= max && **at >= '0' && **at <= '9'; ++*at)
        number = number * 10 + **at - '0';
    return *at > start && number >= min && number <= max ? number : -1;
}

#endif
