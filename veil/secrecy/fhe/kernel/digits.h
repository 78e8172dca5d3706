/* Writes the highest bits of words as balanced digits, as TFHE-rs 0.10 does inside Concrete. */
#pragma once

#include "lanes.h"

typedef struct {
    int levels; /* how many digits */
    int bits;   /* of one digit, at least 2 */
} Decomposition;

/* Returns the bits that the digits cover, rounded to the nearest with ties upwards. */
INLINE Words highest_bits(Words words, Decomposition digits) {
    int dropped = 64 - digits.levels * digits.bits;
    return (words + (UINT64_C(1) << (dropped - 1))) >> dropped;
}

/* Takes the digit of `level` off `*rest`, and returns it in two's complement. Level 0 is the lowest, and is taken first.
 *
 * A digit is at most half the base in magnitude. At exactly half it is negative if the next digit has its highest bit set. */
INLINE Words take_digit(Words *rest, int level, Decomposition digits) {
    Words rounded = *rest + ((UINT64_C(1) << (digits.bits - 1)) - 1);
    if (level < digits.levels - 1) rounded += (*rest >> (2 * digits.bits - 1)) & 1;
    Words higher = rounded >> digits.bits;
    Words digit = *rest - (higher << digits.bits);
    *rest = higher;
    return digit;
}
