/* Vectors of LANES doubles or words, and the few operations that each instruction set spells in its own way.
 *
 * No other file of the kernel names an instruction set. Every operation here has the same result on all three. */
#pragma once

#include <stdint.h>

#if defined(__AVX512F__) && defined(__AVX512DQ__)
#include <immintrin.h>
#define LANES 8
#elif defined(__AVX2__) && defined(__FMA__)
#include <immintrin.h>
#define LANES 4
#elif defined(__aarch64__)
#include <arm_neon.h>
#define LANES 2
#else
#error "the kernel needs AVX-512, AVX2 with FMA, or NEON"
#endif

/* Sizes are constants in every caller, so inlining and unrolling leave small arrays in registers. */
#define INLINE static inline __attribute__((always_inline))
#define UNROLLED _Pragma("GCC unroll 12")

typedef double Reals __attribute__((vector_size(8 * LANES)));
typedef uint64_t Words __attribute__((vector_size(8 * LANES)));
typedef int64_t SignedWords __attribute__((vector_size(8 * LANES)));

INLINE Words load_words(const uint64_t *from) {
    Words words;
    __builtin_memcpy(&words, from, sizeof words);
    return words;
}

INLINE void store_words(uint64_t *to, Words words) { __builtin_memcpy(to, &words, sizeof words); }

INLINE Reals in_all_lanes(double value) { return value - (Reals){0}; }

/* Returns a * b + c, rounded once. */
INLINE Reals fused(Reals a, Reals b, Reals c) {
#if LANES == 8
    return _mm512_fmadd_pd(a, b, c);
#elif LANES == 4
    return _mm256_fmadd_pd(a, b, c);
#else
    return vfmaq_f64(c, a, b);
#endif
}

/* Returns the lower halves of `words` times `factor`. */
INLINE Words low_half_times(Words words, uint32_t factor) {
#if LANES == 8
    return (Words)_mm512_mul_epu32((__m512i)words, _mm512_set1_epi32((int)factor));
#elif LANES == 4
    return (Words)_mm256_mul_epu32((__m256i)words, _mm256_set1_epi32((int)factor));
#else
    return vmull_n_u32(vmovn_u64(words), factor);
#endif
}

/* Converts signed words below 2^51 in magnitude, exactly. */
INLINE Reals small_to_reals(Words words) {
#if LANES == 4 /* AVX2 has no such conversion. In a double near 1.5 * 2^52, the last bit counts 1. */
    const Reals offset = in_all_lanes(0x1.8p52);
    return (Reals)(words + (Words)offset) - offset;
#else
    return __builtin_convertvector((SignedWords)words, Reals);
#endif
}

/* Returns x * 2^64 modulo 2^64, rounded to the nearest integer with ties to even. */
INLINE Words to_torus(Reals x) {
#if LANES == 8
    return (Words)_mm512_cvtpd_epi64(_mm512_reduce_pd(x, _MM_FROUND_TO_NEAREST_INT | _MM_FROUND_NO_EXC) * 0x1p64);
#else
#if LANES == 4
    Reals fraction = x - _mm256_round_pd(x, _MM_FROUND_TO_NEAREST_INT | _MM_FROUND_NO_EXC);
#else
    Reals fraction = x - vrndnq_f64(x);
#endif
    /* AVX2 has no conversion, and NEON's saturates at 2^63. So two sums round: in the first the last bit counts 2^-32, and in
     * the second, which takes what the first has left, 2^-64. */
    const Reals high_offset = in_all_lanes(0x1.8p20), low_offset = in_all_lanes(0x1.8p-12);
    Reals high = fraction + high_offset;
    Reals low = (fraction - (high - high_offset)) + low_offset;
    return ((Words)high << 32) + ((Words)low - (Words)low_offset);
#endif
}

/* Exchanges the rows and columns of a square of LANES vectors. */
INLINE void transpose(Reals rows[LANES]) {
#if LANES == 8
    Reals pairs[8], quads[8];
    UNROLLED for (int row = 0; row < 8; row += 2) {
        pairs[row] = _mm512_unpacklo_pd(rows[row], rows[row + 1]);
        pairs[row + 1] = _mm512_unpackhi_pd(rows[row], rows[row + 1]);
    }
    UNROLLED for (int row = 0; row < 8; row++) {
        quads[row] = row & 2 ? _mm512_shuffle_f64x2(pairs[row - 2], pairs[row], _MM_SHUFFLE(3, 1, 3, 1))
                             : _mm512_shuffle_f64x2(pairs[row], pairs[row + 2], _MM_SHUFFLE(2, 0, 2, 0));
    }
    UNROLLED for (int row = 0; row < 4; row++) {
        rows[row] = _mm512_shuffle_f64x2(quads[row], quads[row + 4], _MM_SHUFFLE(2, 0, 2, 0));
        rows[row + 4] = _mm512_shuffle_f64x2(quads[row], quads[row + 4], _MM_SHUFFLE(3, 1, 3, 1));
    }
#elif LANES == 4
    Reals upper[2] = {_mm256_unpacklo_pd(rows[0], rows[1]), _mm256_unpackhi_pd(rows[0], rows[1])};
    Reals lower[2] = {_mm256_unpacklo_pd(rows[2], rows[3]), _mm256_unpackhi_pd(rows[2], rows[3])};
    UNROLLED for (int row = 0; row < 2; row++) {
        rows[row] = _mm256_permute2f128_pd(upper[row], lower[row], 0x20);
        rows[row + 2] = _mm256_permute2f128_pd(upper[row], lower[row], 0x31);
    }
#else
    Reals first = vzip1q_f64(rows[0], rows[1]);
    rows[1] = vzip2q_f64(rows[0], rows[1]);
    rows[0] = first;
#endif
}
