// The statements of the benchmark `ranges` as plain loops: `loops NAME BOUND` prints the answer as Quorate does.

#include <inttypes.h>
#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef uint64_t u64;
typedef unsigned __int128 u128;

static u64 gcd(u64 a, u64 b) {
    while (b != 0) {
        u64 rest = a % b;
        a = b;
        b = rest;
    }
    return a;
}

static u64 powmod(u64 base, u64 exponent, u64 modulus) {
    u64 power = 1;
    for (base %= modulus; exponent != 0; exponent >>= 1) {
        if (exponent & 1)
            power = (u128)power * base % modulus;
        base = (u128)base * base % modulus;
    }
    return power;
}

// Trial division, then the Miller-Rabin test with bases that suffice below 2^32.
static bool is_prime(u64 n) {
    static const u64 small[] = {2, 3, 5, 7, 11, 13, 17, 19, 23, 29, 31, 37, 61};
    static const u64 bases[] = {2, 7, 61};
    for (size_t i = 0; i < sizeof small / sizeof *small; i++)
        if (n % small[i] == 0)
            return n == small[i];
    if (n < 2)
        return false;
    int twos = __builtin_ctzll(n - 1);
    for (size_t i = 0; i < sizeof bases / sizeof *bases; i++) {
        u64 power = powmod(bases[i], (n - 1) >> twos, n);
        bool passes = power == 1 || power == n - 1;
        for (int k = 1; k < twos && !passes; k++) {
            power = power * power % n;
            passes = power == n - 1;
        }
        if (!passes)
            return false;
    }
    return true;
}

static void polynomial(u64 bound) {
    for (u64 n = 1; n <= bound; n++)
        if ((u128)(n * (n + 1)) * (2 * n + 1) % 6 != 0) {
            puts("false");
            return;
        }
    puts("true");
}

static void coprime(u64 bound) {
    u64 count = 0;
    for (u64 n = 1; n <= bound; n++)
        count += gcd(n * n + 1, n + 1000000) == 1;
    printf("%" PRIu64 "\n", count);
}

static void wieferich(u64 bound) {
    const char *separator = "";
    for (u64 p = 3; p <= bound; p++)
        if (is_prime(p) && powmod(2, p - 1, p * p) == 1) {
            printf("%s%" PRIu64, separator, p);
            separator = ", ";
        }
    puts("");
}

static void descent(u64 bound) {
    for (u64 n = 2; n <= bound; n++) {
        u64 x = n;
        while (x >= n)
            x = x % 2 == 0 ? x / 2 : 3 * x + 1;
        // A compiler drops a loop whose result it does not need.
        if (x == 0) {
            puts("false");
            return;
        }
    }
    puts("true");
}

static void longest(u64 bound) {
    u64 most = 0;
    for (u64 n = 1; n <= bound; n++) {
        u64 steps = 0;
        for (u64 x = n; x != 1; steps++)
            x = x % 2 == 0 ? x / 2 : 3 * x + 1;
        if (steps > most)
            most = steps;
    }
    printf("%" PRIu64 "\n", most);
}

static void triples(u64 bound) {
    u64 count = 0;
    for (int64_t a = 1; a <= (int64_t)bound; a++)
        for (int64_t b = a; b <= (int64_t)bound; b++) {
            int64_t sum = a * a + b * b;
            int64_t root = sqrt(sum);
            count += root * root == sum;
        }
    printf("%" PRIu64 "\n", count);
}

static u64 fifth(u64 n) { return n * n * n * n * n; }

static void lander(u64 bound) {
    const char *separator = "";
    for (u64 a = 1; a < bound; a++)
        for (u64 b = a; b < bound; b++)
            for (u64 c = b; c < bound; c++)
                for (u64 d = c; d < bound; d++) {
                    u64 sum = fifth(a) + fifth(b) + fifth(c) + fifth(d);
                    if (fifth(pow(sum, 0.2) + 0.5) == sum) {
                        printf("%s(%" PRIu64 ", %" PRIu64 ", %" PRIu64 ", %" PRIu64 ")", separator, a, b, c, d);
                        separator = ", ";
                    }
                }
    puts("");
}

// Writes a byte for each odd number from `first` on, which is 1 if the number is prime. `primes` ends with 0.
static void sieve_segment(unsigned char *is_prime, u64 first, u64 length, const uint32_t *primes) {
    memset(is_prime, 1, length);
    for (const uint32_t *prime = primes; *prime != 0; prime++) {
        u64 index = (*prime - first % *prime) % *prime;
        index = (index % 2 == 0 ? index : index + *prime) / 2;
        for (; index < length; index += *prime)
            is_prime[index] = 0;
    }
}

// Checks Goldbach's conjecture for 2n, from n = 10^12 to 10^12 + bound, with a segmented sieve.
static void goldbach(u64 bound) {
    enum { SEGMENT = 1 << 19, MARGIN = 1 << 13, ROOT = 1500000 };
    static unsigned char is_composite[ROOT], is_prime[SEGMENT + MARGIN];
    static uint32_t primes[ROOT / 8];
    size_t count = 0;
    for (u64 odd = 3; odd < ROOT; odd += 2)
        if (!is_composite[odd]) {
            primes[count++] = odd;
            for (u64 multiple = odd * odd; multiple < ROOT; multiple += 2 * odd)
                is_composite[multiple] = 1;
        }
    const u64 start = 1000000000000, end = start + bound + 1;
    for (u64 low = start; low < end; low += SEGMENT) {
        u64 first = 2 * (low - MARGIN) + 1;
        sieve_segment(is_prime, first, SEGMENT + MARGIN, primes);
        for (u64 n = low; n < low + SEGMENT && n < end; n++) {
            const uint32_t *prime = primes;
            while (!is_prime[(2 * n - *prime - first) / 2])
                if (*++prime > 2 * MARGIN - 1)
                    exit(1);
        }
    }
    puts("true");
}

int main(int count, char **arguments) {
    static const struct {
        const char *name;
        void (*run)(u64);
    } loops[] = {
        {"polynomial", polynomial}, {"coprime", coprime}, {"wieferich", wieferich},
        {"descent", descent},       {"longest", longest}, {"triples", triples},
        {"lander", lander},         {"goldbach", goldbach},
    };
    for (size_t i = 0; count == 3 && i < sizeof loops / sizeof *loops; i++)
        if (strcmp(arguments[1], loops[i].name) == 0) {
            loops[i].run(strtoull(arguments[2], NULL, 10));
            return 0;
        }
    return 2;
}
