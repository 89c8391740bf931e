// Searches for counterexamples to Euler's conjecture that a fifth power is never a sum of four fifth powers:
// a^5 + b^5 + c^5 + d^5 = e^5 with 0 < a <= b <= c <= d. The arguments are the first and the last e.

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

// The largest number whose fifth power fits into 64 bits. In WebAssembly `long` has only 32.
#define E_MAX 7131

static uint64_t fifth[E_MAX + 1];

// Prints the solutions for one e, and returns their number. Each loop ends when its term is below the mean of the
// terms that are left, of which it must be the largest. The search only subtracts, so nothing overflows.
static int search(int e) {
    int found = 0;
    for (int d = e - 1; d > 0 && fifth[d] >= fifth[e] / 4; d--) {
        uint64_t three_terms = fifth[e] - fifth[d];
        for (int c = d; c > 0 && fifth[c] >= three_terms / 3; c--) {
            if (fifth[c] >= three_terms) continue;
            uint64_t two_terms = three_terms - fifth[c];
            for (int a = 1, b = c; a <= b;) {
                if (fifth[b] >= two_terms || fifth[a] > two_terms - fifth[b]) {
                    b--;
                } else {
                    if (fifth[a] == two_terms - fifth[b]) {
                        printf("%d^5 + %d^5 + %d^5 + %d^5 = %d^5 = %" PRIu64 "\n", a, b, c, d, e, fifth[e]);
                        found++;
                    }
                    a++;
                }
            }
        }
    }
    return found;
}

int main(int count, char **arguments) {
    long long first = count == 3 ? atoll(arguments[1]) : 0, last = count == 3 ? atoll(arguments[2]) : 0;
    if (first < 1 || last > E_MAX) {
        fprintf(stderr, "`first` and `last` must be from 1 to %d, or a fifth power exceeds 64 bits\n", E_MAX);
        return 1;
    }
    for (uint64_t n = 1; n <= E_MAX; n++) fifth[n] = n * n * n * n * n;
    int found = 0;
    for (long long e = first; e <= last; e++) found += search(e);
    printf("counterexamples from %lld to %lld: %d\n", first, last, found);
    return 0;
}
