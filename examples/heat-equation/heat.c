// The heat equation in two dimensions: a square plate of copper at 100 degrees, whose edges are held at 0.
//
// A run is one stage of a chain. Its arguments are its first and its last time step. It reads the plate that the stage
// before has written, and writes the new one: a line with the step, then a line of temperatures for each row.

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// The points inside the plate in each direction, 1 cm apart.
#define POINTS 31
// Copper's diffusivity of 1.11 cm^2/s, times a time step of 0.1 s, over (1 cm)^2. The scheme is stable up to 0.25.
#define RATE 0.111
#define START_DEGREES 100.0

// Rows and columns 0 and POINTS + 1 are the edges. The arrays are static, because the stack has only 64 KB.
static double plate[POINTS + 2][POINTS + 2], next[POINTS + 2][POINTS + 2];

static void heat_plate(void) {
    for (int y = 1; y <= POINTS; y++)
        for (int x = 1; x <= POINTS; x++) plate[y][x] = START_DEGREES;
}

// Returns whether standard input holds a whole plate after `step`.
static bool read_plate(long long step) {
    long long written;
    if (scanf("after step %lld", &written) != 1 || written != step) return false;
    for (int y = 1; y <= POINTS; y++)
        for (int x = 1; x <= POINTS; x++)
            if (scanf("%lf", &plate[y][x]) != 1) return false;
    return true;
}

// Seventeen digits give every double back exactly, so the result does not depend on where the stages end.
static void write_plate(long long step) {
    printf("after step %lld\n", step);
    for (int y = 1; y <= POINTS; y++)
        for (int x = 1; x <= POINTS; x++) printf("%.17g%c", plate[y][x], x < POINTS ? ' ' : '\n');
}

static void advance(void) {
    for (int y = 1; y <= POINTS; y++)
        for (int x = 1; x <= POINTS; x++) {
            double around = plate[y - 1][x] + plate[y + 1][x] + plate[y][x - 1] + plate[y][x + 1];
            next[y][x] = plate[y][x] + RATE * (around - 4 * plate[y][x]);
        }
    memcpy(plate, next, sizeof plate);
}

int main(int count, char **arguments) {
    if (count != 3) {
        fputs("the arguments are the first and the last time step\n", stderr);
        return 1;
    }
    long long first = atoll(arguments[1]), last = atoll(arguments[2]);
    if (first == 1) {
        heat_plate();
    } else if (!read_plate(first - 1)) {
        fprintf(stderr, "the input is not the plate after step %lld; set `chain = true` and `first = 1`\n", first - 1);
        return 1;
    }
    for (long long step = first; step <= last; step++) advance();
    write_plate(last);
    return 0;
}
