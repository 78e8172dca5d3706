/* The blind rotation of a bootstrap, for several ciphertexts at a time.
 *
 * A rotation takes one step for each word of a ciphertext's mask, and each step reads one *piece* of the key. One ciphertext
 * alone would wait for memory. Here a piece serves a batch of them while it is in the cache, and the next piece is fetched
 * meanwhile. The steps round as those of TFHE-rs 0.10 inside Concrete (fourier.h says why that gives the same bits).
 *
 * A polynomial modulo X^N + 1 is transformed as N / 2 complex points: point j has the coefficients j and j + N / 2, and is
 * *twisted* by exp(pi i j / N). No branch and no size depends on a key's or an accumulator's words. */

#include "digits.h"
#include "fourier.h"

/* Describes one kind of look-up (veil/fhe/circuits/keyset.py). */
typedef struct {
    int size;        /* N */
    int polynomials; /* of an accumulator, with its body */
    int halves;      /* transforms of POINTS that one polynomial takes */
    Decomposition digits;
    Radix radix;
} Kind;

static const Kind ORDINARY = {.size = 2048, .polynomials = 2, .halves = 2, .digits = {1, 23}, .radix = RADIX_8};
static const Kind WIDE = {.size = 1024, .polynomials = 3, .halves = 1, .digits = {4, 9}, .radix = RADIX_2};

enum {
    HALVES_MAX = 2,
    POLYNOMIALS_MAX = 3,
    SPECTRA_MAX = 12, /* levels * polynomials * halves */
    SPARE_WORDS = 8,  /* follow each polynomial of an accumulator, so that a vector can be read across its end */
    BATCH_MAX = 9,    /* so many accumulators and two pieces of the wide key fit a cache of 1 MiB */
};

/* Holds one transform. The spare vector keeps spectra out of each other's sets in the cache. */
typedef Complex Spectrum[VECTORS + 1];

/* These are written once, by veil_set_roots. The first two are indexed by Radix, which tells the kinds apart. */
static Twiddles twiddles[2];
static Complex twists[2][HALVES_MAX * VECTORS];
static Complex halving_roots[VECTORS];

static void set_lane(Complex *vectors, int point, Root root) {
    vectors[point / LANES].re[point % LANES] = root.re;
    vectors[point / LANES].im[point % LANES] = root.im;
}

/* Takes exp(-2 pi i k / 1024) and exp(pi i k / 2048) for k below 1024, rounded as Concrete has them. Call it first. */
void veil_set_roots(const Root *roots, const Root *twist_roots) {
    fill_twiddles(&twiddles[RADIX_8], RADIX_8, roots);
    fill_twiddles(&twiddles[RADIX_2], RADIX_2, roots);
    for (int point = 0; point < 2 * POINTS; point++) set_lane(twists[ORDINARY.radix], point, twist_roots[point]);
    for (int point = 0; point < POINTS; point++) {
        set_lane(twists[WIDE.radix], point, twist_roots[2 * point]);
        set_lane(halving_roots, point, roots[point]);
    }
}

/* A transform of 2 POINTS begins with this step of radix 2, which leaves two of POINTS. */
INLINE void split_halves(Complex points[HALVES_MAX], int vector, Kind kind) {
    if (kind.halves == 1) return;
    butterfly(&points[0], &points[1]);
    points[1] = multiply(halving_roots[vector], points[1]);
}

INLINE void join_halves(Complex points[HALVES_MAX], int vector, Kind kind) {
    if (kind.halves == 1) return;
    points[1] = conjugate_times(halving_roots[vector], points[1]);
    butterfly(&points[0], &points[1]);
}

/* Returns the coefficients from `at` on of (X^power - 1) * polynomial. The spare words must continue the polynomial. */
INLINE Words rotated_difference(const uint64_t *polynomial, int at, uint64_t power, Kind kind) {
    uint64_t source = (uint64_t)at - power, size = (uint64_t)kind.size;
    Words rotated = load_words(polynomial + source % size), own = load_words(polynomial + at);
    return source & size ? -rotated - own : rotated - own;
}

/* Writes the spectra of the digits of (X^power - 1) * polynomial. Those of one level lie `stride` after those of the last. */
INLINE void transform_digits(Spectrum *restrict spectra, int stride, uint64_t *restrict polynomial, uint64_t power, Kind kind,
                             Prefetch *ahead) {
    store_words(polynomial + kind.size, -load_words(polynomial));
    for (int vector = 0; vector < VECTORS; vector++) {
        Words re[HALVES_MAX], im[HALVES_MAX];
        UNROLLED for (int half = 0; half < kind.halves; half++) {
            int at = half * POINTS + vector * LANES;
            re[half] = highest_bits(rotated_difference(polynomial, at, power, kind), kind.digits);
            im[half] = highest_bits(rotated_difference(polynomial, at + kind.size / 2, power, kind), kind.digits);
        }
        UNROLLED for (int level = 0; level < kind.digits.levels; level++) {
            Complex points[HALVES_MAX];
            UNROLLED for (int half = 0; half < kind.halves; half++) {
                Complex digit = {small_to_reals(take_digit(&re[half], level, kind.digits)),
                                 small_to_reals(take_digit(&im[half], level, kind.digits))};
                points[half] = multiply(digit, twists[kind.radix][half * VECTORS + vector]);
            }
            split_halves(points, vector, kind);
            UNROLLED for (int half = 0; half < kind.halves; half++) spectra[level * stride + half][vector] = points[half];
        }
    }
    for (int level = 0; level < kind.digits.levels; level++) {
        for (int half = 0; half < kind.halves; half++) {
            transform(spectra[level * stride + half], &twiddles[kind.radix], kind.radix, FORWARD, ahead);
        }
    }
}

/* Multiplies one half of all spectra by the key's matrix. The products replace the spectra of the lowest level. */
INLINE void multiply_by_key(Spectrum *restrict spectra, const Complex *restrict key, int half, Kind kind) {
    const int terms = kind.digits.levels * kind.polynomials;
    key += half * VECTORS * terms * kind.polynomials;
    for (int vector = 0; vector < VECTORS; vector++) {
        Complex sums[POLYNOMIALS_MAX];
        UNROLLED for (int term = 0; term < terms; term++) {
            Complex digit = spectra[term * kind.halves + half][vector];
            UNROLLED for (int out = 0; out < kind.polynomials; out++) {
                sums[out] = term == 0 ? multiply(*key, digit) : multiply_add(*key, digit, sums[out]);
                key++;
            }
        }
        UNROLLED for (int out = 0; out < kind.polynomials; out++) spectra[out * kind.halves + half][vector] = sums[out];
    }
}

/* Undoes the twist of points that were transformed back, and adds them to a polynomial. */
INLINE void add_points(uint64_t *restrict polynomial, Spectrum *restrict halves, Kind kind) {
    for (int vector = 0; vector < VECTORS; vector++) {
        Complex points[HALVES_MAX];
        UNROLLED for (int half = 0; half < kind.halves; half++) points[half] = halves[half][vector];
        join_halves(points, vector, kind);
        UNROLLED for (int half = 0; half < kind.halves; half++) {
            Complex point = times_conjugate(points[half], twists[kind.radix][half * VECTORS + vector]);
            uint64_t *re = polynomial + half * POINTS + vector * LANES, *im = re + kind.size / 2;
            store_words(re, load_words(re) + to_torus(point.re));
            store_words(im, load_words(im) + to_torus(point.im));
        }
    }
}

/* Takes one step: accumulator += piece * (X^power - 1) * accumulator. */
INLINE void step(uint64_t *restrict accumulator, const Complex *restrict piece, uint64_t power, Spectrum *restrict spectra, Kind kind,
                 Prefetch *ahead) {
    const int stride = kind.size + SPARE_WORDS;
    for (int i = 0; i < kind.polynomials; i++) {
        transform_digits(spectra + i * kind.halves, kind.polynomials * kind.halves, accumulator + i * stride, power, kind, ahead);
    }
    for (int half = 0; half < kind.halves; half++) {
        multiply_by_key(spectra, piece, half, kind);
        for (int i = 0; i < kind.polynomials; i++) {
            transform(spectra[i * kind.halves + half], &twiddles[kind.radix], kind.radix, INVERSE, ahead);
        }
    }
    for (int i = 0; i < kind.polynomials; i++) add_points(accumulator + i * stride, spectra + i * kind.halves, kind);
}

/* Returns how many polynomials one piece of the key has. */
INLINE long piece_polynomials(Kind kind) { return kind.digits.levels * kind.polynomials * kind.polynomials; }

INLINE void rotate_batch(uint64_t *accumulators, const Complex *key, const uint64_t *powers, long rows, long steps, Kind kind) {
    const long piece_vectors = piece_polynomials(kind) * kind.halves * VECTORS;
    const long piece_lines = piece_vectors * (long)sizeof(Complex) / CACHE_LINE_BYTES;
    const long rounds = rows * (kind.digits.levels + 1) * kind.polynomials * kind.halves * ROUNDS_A_TRANSFORM;
    Spectrum spectra[SPECTRA_MAX];
    for (long number = 0; number < steps; number++) {
        const Complex *piece = key + number * piece_vectors;
        const char *next_piece = (const char *)(piece + piece_vectors);
        Prefetch ahead = {next_piece, (piece_lines + rounds - 1) / rounds};
        for (long row = 0; row < rows; row++) {
            if (number == steps - 1 || ahead.next - next_piece >= piece_lines * CACHE_LINE_BYTES) ahead.lines_a_round = 0;
            uint64_t *accumulator = accumulators + row * kind.polynomials * (kind.size + SPARE_WORDS);
            step(accumulator, piece, powers[row * steps + number], spectra, kind, &ahead);
        }
    }
}

INLINE void rotate(uint64_t *accumulators, const Complex *key, const uint64_t *powers, long rows, long steps, Kind kind) {
    for (long batches = (rows + BATCH_MAX - 1) / BATCH_MAX; batches > 0; batches--) {
        long count = rows / batches;
        rotate_batch(accumulators, key, powers, count, steps, kind);
        accumulators += count * kind.polynomials * (kind.size + SPARE_WORDS);
        powers += count * steps;
        rows -= count;
    }
}

/* Rotates `rows` accumulators, each by its own `steps` powers of X. Any word is a valid power.
 *
 * `key` has as many pieces, as veil_transform_key wrote them. */
void veil_rotate(uint64_t *accumulators, const Complex *key, const uint64_t *powers, long rows, long steps, long is_wide) {
    if (is_wide) rotate(accumulators, key, powers, rows, steps, WIDE);
    else rotate(accumulators, key, powers, rows, steps, ORDINARY);
}

/* Writes the spectrum of one polynomial of a key, with `stride` vectors from one to the next.
 *
 * It is scaled down by the factor that an inverse transform leaves. That is a power of two, so it changes no rounding. */
INLINE void transform_key_polynomial(Complex *out, long stride, const uint64_t *polynomial, Kind kind) {
    const double scale = 0x1p-64 / (kind.halves * POINTS);
    Spectrum spectra[HALVES_MAX];
    for (int vector = 0; vector < VECTORS; vector++) {
        Complex points[HALVES_MAX];
        UNROLLED for (int half = 0; half < kind.halves; half++) {
            const uint64_t *words = polynomial + half * POINTS + vector * LANES;
            Reals re = __builtin_convertvector((SignedWords)load_words(words), Reals) * scale;
            Reals im = __builtin_convertvector((SignedWords)load_words(words + kind.size / 2), Reals) * scale;
            Complex twist = twists[kind.radix][half * VECTORS + vector];
            points[half] = (Complex){re * twist.re - im * twist.im, re * twist.im + im * twist.re}; /* Concrete fuses none here */
        }
        split_halves(points, vector, kind);
        UNROLLED for (int half = 0; half < kind.halves; half++) spectra[half][vector] = points[half];
    }
    for (int half = 0; half < kind.halves; half++) {
        transform(spectra[half], &twiddles[kind.radix], kind.radix, FORWARD, &(Prefetch){0});
        for (int vector = 0; vector < VECTORS; vector++) out[(half * VECTORS + vector) * stride] = spectra[half][vector];
    }
}

INLINE void transform_key(Complex *key, const uint64_t *words, long steps, Kind kind) {
    const long count = piece_polynomials(kind);
    for (long number = 0; number < steps; number++) {
        Complex *piece = key + number * count * kind.halves * VECTORS;
        for (long i = 0; i < count; i++) transform_key_polynomial(piece + i, count, words + (number * count + i) * kind.size, kind);
    }
}

/* Transforms `steps` pieces of a bootstrapping key in Concrete's order, into as many bytes. `key` is aligned to 64 bytes.
 *
 * The polynomials of a piece are interleaved, so that multiply_by_key reads them in one run. */
void veil_transform_key(Complex *key, const uint64_t *words, long steps, long is_wide) {
    if (is_wide) transform_key(key, words, steps, WIDE);
    else transform_key(key, words, steps, ORDINARY);
}
