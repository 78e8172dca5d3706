/* The Fourier transform of 512 complex points, with the roundings of Concrete's pinned plans.
 *
 * IEEE 754 fixes the result of each sum, product and fused product. So two transforms give the same bits if they form the same
 * terms, whatever the order of independent ones and wherever these lie in memory. The terms here are those of concrete-fft 0.5.1
 * on x86 with FMA: Stockham's algorithm, decimated in frequency.
 *
 * A point's number is 64 a + 8 b + c, and a frequency's is x + 8 y + 64 z. Three passes over eight points each turn a into x,
 * b into y, and c into z. */
#pragma once

#include "complex.h"

enum {
    POINTS = 512,
    VECTORS = POINTS / LANES,
    EIGHTH = VECTORS / 8, /* vectors that hold 64 points */
    OCTET = 8 / LANES,    /* vectors that hold 8 points */
    TWIDDLES = 7,         /* factors of one pass over eight points */
};

/* Concrete transforms the polynomials of ordinary look-ups with radix 8, and those of wide look-ups with radix 2. */
typedef enum { RADIX_8, RADIX_2 } Radix;

typedef enum { FORWARD, INVERSE } Direction;

typedef struct {
    Complex first[EIGHTH][TWIDDLES]; /* by 8 b + c */
    Root second[8][TWIDDLES];        /* by c */
    Root eighths[4];                 /* exp(-2 pi i k / 8) */
} Twiddles;

/* Names memory that a transform brings into the cache while it computes, a few lines in each round of a pass. */
typedef struct {
    const char *next;
    long lines_a_round;
} Prefetch;

enum { ROUNDS_A_TRANSFORM = 3 * EIGHTH, CACHE_LINE_BYTES = 64 };

INLINE void prefetch_some(Prefetch *ahead) {
    _Pragma("GCC unroll 1") for (long line = 0; line < ahead->lines_a_round; line++) {
        __builtin_prefetch(ahead->next, 0, 2);
        ahead->next += CACHE_LINE_BYTES;
    }
}

/* Returns the power of exp(-2 pi i / POINTS) that a pass takes as its factor `number`, at the point 8 b + c. */
static int twiddle_power(Radix radix, int point, int number) {
    if (radix == RADIX_8) return point * (number + 1);
    if (number < 4) return point + 64 * number;
    return number < 6 ? 2 * (point + 64 * (number - 4)) : 4 * point;
}

/* `roots` has the powers of exp(-2 pi i / (2 POINTS)). */
static void fill_twiddles(Twiddles *twiddles, Radix radix, const Root roots[2 * POINTS]) {
    for (int point = 0; point < 64; point++) {
        for (int number = 0; number < TWIDDLES; number++) {
            Root root = roots[2 * twiddle_power(radix, point, number)];
            twiddles->first[point / LANES][number].re[point % LANES] = root.re;
            twiddles->first[point / LANES][number].im[point % LANES] = root.im;
            if (point % 8 == 0) twiddles->second[point / 8][number] = root;
        }
    }
    for (int k = 0; k < 4; k++) twiddles->eighths[k] = roots[k * 2 * POINTS / 8];
}

INLINE Complex turn(Complex root, Complex value, Direction direction) {
    return direction == FORWARD ? multiply(root, value) : conjugate_times(root, value);
}

/* Multiplies by -i, or by i in an inverse transform. Nothing is rounded. */
INLINE Complex quarter_turn(Complex value, Direction direction) {
    return direction == FORWARD ? (Complex){value.im, -value.re} : (Complex){-value.im, value.re};
}

INLINE Complex times_root_half(Complex value) {
    const double root_half = 0x1.6a09e667f3bcdp-1;
    return (Complex){value.re * root_half, value.im * root_half};
}

/* Three halvings leave the frequencies 1 and 4, and 3 and 6, in each other's places. */
INLINE void sort_frequencies(Complex x[8]) {
    Complex one = x[4], three = x[6];
    x[4] = x[1], x[6] = x[3];
    x[1] = one, x[3] = three;
}

/* Transforms eight points, and then multiplies each frequency but the first by its factor, if there are `factors`. */
INLINE void radix_8(Complex x[8], const Complex *factors, Direction direction) {
    UNROLLED for (int i = 0; i < 4; i++) butterfly(&x[i], &x[i + 4]);
    x[6] = quarter_turn(x[6], direction);
    x[7] = quarter_turn(x[7], direction);
    UNROLLED for (int i = 0; i < 8; i += 4) {
        butterfly(&x[i], &x[i + 2]);
        butterfly(&x[i + 1], &x[i + 3]);
    }
    x[3] = quarter_turn(x[3], direction);
    x[5] = times_root_half(add(x[5], quarter_turn(x[5], direction)));
    x[7] = times_root_half(subtract(quarter_turn(x[7], direction), x[7]));
    UNROLLED for (int i = 0; i < 8; i += 2) butterfly(&x[i], &x[i + 1]);
    sort_frequencies(x);
    if (!factors) return;
    UNROLLED for (int i = 1; i < 8; i++) x[i] = turn(factors[i - 1], x[i], direction);
}

/* Takes three steps of radix 2 on eight points. Each multiplies its differences: by four factors, by two, and by one. */
INLINE void radix_2_thrice(Complex x[8], const Complex factors[TWIDDLES], Direction direction) {
    UNROLLED for (int i = 0; i < 4; i++) {
        butterfly(&x[i], &x[i + 4]);
        x[i + 4] = turn(factors[i], x[i + 4], direction);
    }
    UNROLLED for (int half = 0; half < 8; half += 4) {
        UNROLLED for (int i = half; i < half + 2; i++) {
            butterfly(&x[i], &x[i + 2]);
            x[i + 2] = turn(factors[4 + i - half], x[i + 2], direction);
        }
        UNROLLED for (int i = half; i < half + 4; i += 2) {
            butterfly(&x[i], &x[i + 1]);
            x[i + 1] = turn(factors[6], x[i + 1], direction);
        }
    }
    sort_frequencies(x);
}

/* The same for the last three steps, whose factors are eighth roots of 1. Products with 1 and -i are exact, and left out. */
INLINE void radix_2_last(Complex x[8], const Root eighths[4], Direction direction) {
    UNROLLED for (int i = 0; i < 4; i++) butterfly(&x[i], &x[i + 4]);
    x[5] = turn(root_in_all_lanes(eighths[1]), x[5], direction);
    x[6] = quarter_turn(x[6], direction);
    x[7] = turn(root_in_all_lanes(eighths[3]), x[7], direction);
    UNROLLED for (int i = 0; i < 8; i += 4) {
        butterfly(&x[i], &x[i + 2]);
        butterfly(&x[i + 1], &x[i + 3]);
        x[i + 3] = quarter_turn(x[i + 3], direction);
        butterfly(&x[i], &x[i + 1]);
        butterfly(&x[i + 2], &x[i + 3]);
    }
    sort_frequencies(x);
}

INLINE void eight_points(Complex x[8], const Complex factors[TWIDDLES], Radix radix, Direction direction) {
    if (radix == RADIX_8) radix_8(x, factors, direction);
    else radix_2_thrice(x, factors, direction);
}

/* Holds the points between the passes, as [b or y][c][x]. The spare vector keeps rows out of each other's sets in the cache. */
typedef struct {
    Complex rows[8][EIGHTH + 1];
} Workspace;

/* Turns a into x. The lanes of a vector hold neighbours in c before, and neighbours in x afterwards. */
INLINE void first_pass(Workspace *restrict work, const Complex *restrict points, const Twiddles *twiddles, Radix radix,
                       Direction direction, Prefetch *ahead) {
    for (int vector = 0; vector < EIGHTH; vector++) {
        Complex x[8];
        UNROLLED for (int a = 0; a < 8; a++) x[a] = points[a * EIGHTH + vector];
        eight_points(x, twiddles->first[vector], radix, direction);
        Complex *first_c = &work->rows[vector / OCTET][vector % OCTET * LANES * OCTET];
        UNROLLED for (int square = 0; square < OCTET; square++) {
            Reals re[LANES], im[LANES];
            UNROLLED for (int i = 0; i < LANES; i++) re[i] = x[square * LANES + i].re, im[i] = x[square * LANES + i].im;
            transpose(re);
            transpose(im);
            UNROLLED for (int c = 0; c < LANES; c++) first_c[c * OCTET + square] = (Complex){re[c], im[c]};
        }
        prefetch_some(ahead);
    }
}

/* Turns b into y. */
INLINE void second_pass(Workspace *work, const Twiddles *twiddles, Radix radix, Direction direction, Prefetch *ahead) {
    for (int vector = 0; vector < EIGHTH; vector++) {
        Complex x[8], factors[TWIDDLES];
        UNROLLED for (int i = 0; i < TWIDDLES; i++) factors[i] = root_in_all_lanes(twiddles->second[vector / OCTET][i]);
        UNROLLED for (int b = 0; b < 8; b++) x[b] = work->rows[b][vector];
        eight_points(x, factors, radix, direction);
        UNROLLED for (int y = 0; y < 8; y++) work->rows[y][vector] = x[y];
        prefetch_some(ahead);
    }
}

/* Turns c into z. */
INLINE void last_pass(Complex *restrict points, const Workspace *restrict work, const Twiddles *twiddles, Radix radix,
                      Direction direction, Prefetch *ahead) {
    for (int vector = 0; vector < EIGHTH; vector++) {
        Complex x[8];
        UNROLLED for (int c = 0; c < 8; c++) x[c] = work->rows[vector / OCTET][c * OCTET + vector % OCTET];
        if (radix == RADIX_8) radix_8(x, 0, direction);
        else radix_2_last(x, twiddles->eighths, direction);
        UNROLLED for (int z = 0; z < 8; z++) points[z * EIGHTH + vector] = x[z];
        prefetch_some(ahead);
    }
}

/* Transforms in place. An inverse transform leaves its results POINTS times too large. */
INLINE void transform(Complex points[VECTORS], const Twiddles *twiddles, Radix radix, Direction direction, Prefetch *ahead) {
    Workspace work;
    first_pass(&work, points, twiddles, radix, direction, ahead);
    second_pass(&work, twiddles, radix, direction, ahead);
    last_pass(points, &work, twiddles, radix, direction, ahead);
}
