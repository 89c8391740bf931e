// Integrates a sum of the C library's mathematical functions by the midpoint rule. `functions STEPS`, compiled for this machine and for
// WebAssembly. The two libraries may round differently, so it prints only six decimals.

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

int main(int count, char **arguments) {
    if (count != 2)
        return 2;
    int steps = atoi(arguments[1]);
    double sum = 0, width = 10.0 / steps;
    for (int step = 0; step < steps; step++) {
        double x = (step + 0.5) * width;
        sum += sin(x) * exp(-x) + log(1 + x) * cos(3 * x) + pow(x, 0.3) + atan(x);
    }
    printf("%.6f\n", sum * width);
}
