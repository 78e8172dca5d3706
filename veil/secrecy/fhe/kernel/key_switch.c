/* Switches LWE ciphertexts to a smaller secret, several at a time.
 *
 * A result is the input's body, less each digit of its mask times one ciphertext of the key. That is exact modulo 2^64, so the
 * order of the terms is free. The key has Concrete's layout, and is read from memory once for all rows. */

#include "digits.h"

enum {
    DIMENSION = 2048, /* words in the mask of an input */
    LEVELS = 5,       /* of both kinds of look-up */
    BIAS = 4,         /* no digit is below -BIAS */
    ROWS_MAX = 32,    /* go through the key together */
};

/* Has the digits of one word of each row's mask. BIAS is added, because vectors multiply unsigned halves of words. */
typedef struct {
    uint32_t of[ROWS_MAX][LEVELS];
} BiasedDigits;

static void decompose(BiasedDigits *biased, const uint64_t *words, long rows, int bits) {
    Decomposition digits = {LEVELS, bits};
    for (long row = 0; row < rows; row++) {
        Words rest = highest_bits((Words){words[row * (DIMENSION + 1)]}, digits);
        for (int level = 0; level < LEVELS; level++) biased->of[row][level] = (uint32_t)(take_digit(&rest, level, digits)[0] + BIAS);
    }
}

/* Subtracts the terms of one word of the masks. `key` has that word's LEVELS ciphertexts. */
static void subtract_terms(uint64_t *restrict out, const uint64_t *restrict key, const BiasedDigits *digits, long rows, long columns) {
    long column = 0;
    for (; column + LANES <= columns; column += LANES) {
        Words low[LEVELS], high[LEVELS], bias_terms = {0};
        UNROLLED for (int level = 0; level < LEVELS; level++) {
            __builtin_prefetch(key + (LEVELS + level) * columns + column, 0, 2);
            low[level] = load_words(key + level * columns + column);
            high[level] = low[level] >> 32;
            bias_terms += low[level] * BIAS;
        }
        for (long row = 0; row < rows; row++) {
            Words of_low = {0}, of_high = {0};
            UNROLLED for (int level = 0; level < LEVELS; level++) {
                of_low += low_half_times(low[level], digits->of[row][level]);
                of_high += low_half_times(high[level], digits->of[row][level]);
            }
            uint64_t *words = out + row * columns + column;
            store_words(words, load_words(words) + bias_terms - of_low - (of_high << 32));
        }
    }
    for (; column < columns; column++) {
        for (long row = 0; row < rows; row++) {
            for (int level = 0; level < LEVELS; level++) {
                out[row * columns + column] -= ((uint64_t)digits->of[row][level] - BIAS) * key[level * columns + column];
            }
        }
    }
}

/* Switches `rows` ciphertexts of DIMENSION + 1 words in `in` to as many of `columns` words in `out`.
 *
 * `key` has DIMENSION * LEVELS ciphertexts of `columns` words. A digit has 2 or 3 `bits`. */
void veil_switch_keys(uint64_t *out, const uint64_t *in, const uint64_t *key, long rows, long columns, long bits) {
    __builtin_memset(out, 0, (unsigned long)(rows * columns) * sizeof *out);
    for (long row = 0; row < rows; row++) out[row * columns + columns - 1] = in[row * (DIMENSION + 1) + DIMENSION];
    for (long first = 0; first < rows; first += ROWS_MAX) {
        long count = rows - first < ROWS_MAX ? rows - first : ROWS_MAX;
        for (long word = 0; word < DIMENSION; word++) {
            BiasedDigits digits;
            decompose(&digits, in + first * (DIMENSION + 1) + word, count, (int)bits);
            subtract_terms(out + first * columns, key + word * LEVELS * columns, &digits, count, columns);
        }
    }
}
