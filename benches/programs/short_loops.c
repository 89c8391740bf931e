// Loops of a few instructions: a sieve, a count of bits, Euclid's algorithm by subtraction and an insertion sort.
// `short_loops ROUNDS`, compiled for this machine and for WebAssembly.

#include <stdio.h>
#include <stdlib.h>

#define SIEVE 30000
#define SORTED 200

static unsigned char composite[SIEVE];
static unsigned values[SORTED];

static unsigned primes(unsigned bound) {
    unsigned found = 0;
    for (unsigned i = 0; i < bound; i++)
        composite[i] = 0;
    for (unsigned i = 2; i < bound; i++)
        if (!composite[i]) {
            found++;
            for (unsigned multiple = 2 * i; multiple < bound; multiple += i)
                composite[multiple] = 1;
        }
    return found;
}

static unsigned bits(unsigned number) {
    unsigned found = 0;
    for (; number; number >>= 1)
        found += number & 1;
    return found;
}

static unsigned divisor(unsigned a, unsigned b) {
    while (a != b)
        if (a > b)
            a -= b;
        else
            b -= a;
    return a;
}

static void sort(void) {
    for (int i = 1; i < SORTED; i++) {
        unsigned value = values[i];
        int j = i;
        for (; j > 0 && values[j - 1] > value; j--)
            values[j] = values[j - 1];
        values[j] = value;
    }
}

int main(int count, char **arguments) {
    if (count != 2)
        return 2;
    unsigned random = 1, sum = 0;
    for (int round = atoi(arguments[1]); round > 0; round--) {
        for (int i = 0; i < SORTED; i++) {
            values[i] = random = random * 1664525 + 1013904223;
            sum += bits(random) + divisor(1 + (random >> 22), 1 + (random >> 12 & 1023));
        }
        sort();
        sum += values[SORTED / 2] + primes(SIEVE - round % 100);
    }
    printf("%u\n", sum);
}
