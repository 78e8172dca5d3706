/* Arithmetic on LANES complex numbers at once.
 *
 * A product rounds one of its two terms before it adds them, so a * b and b * a can differ in the last bit. Callers keep
 * Concrete's order of factors. */
#pragma once

#include "lanes.h"

typedef struct {
    double re, im;
} Root;

typedef struct {
    Reals re, im;
} Complex;

INLINE Complex root_in_all_lanes(Root root) { return (Complex){in_all_lanes(root.re), in_all_lanes(root.im)}; }

INLINE Complex add(Complex a, Complex b) { return (Complex){a.re + b.re, a.im + b.im}; }

INLINE Complex subtract(Complex a, Complex b) { return (Complex){a.re - b.re, a.im - b.im}; }

/* Replaces a and b by their sum and their difference. */
INLINE void butterfly(Complex *a, Complex *b) {
    Complex sum = add(*a, *b);
    *b = subtract(*a, *b);
    *a = sum;
}

INLINE Complex multiply(Complex a, Complex b) {
    return (Complex){fused(a.re, b.re, -(a.im * b.im)), fused(a.re, b.im, a.im * b.re)};
}

/* Returns the conjugate of a, times b. */
INLINE Complex conjugate_times(Complex a, Complex b) {
    return (Complex){fused(a.re, b.re, a.im * b.im), fused(a.re, b.im, -(a.im * b.re))};
}

/* Returns a times the conjugate of b. */
INLINE Complex times_conjugate(Complex a, Complex b) {
    return (Complex){fused(a.re, b.re, a.im * b.im), fused(-a.re, b.im, a.im * b.re)};
}

/* Returns sum + a * b. The terms with the imaginary part of a are added first. */
INLINE Complex multiply_add(Complex a, Complex b, Complex sum) {
    return (Complex){fused(a.re, b.re, fused(-a.im, b.im, sum.re)), fused(a.re, b.im, fused(a.im, b.re, sum.im))};
}
