// Counts random words in a hash map, then sorts them by their counts: many short calls, to the allocator, the string functions and a
// comparison. `string_maps ROUNDS`, compiled for this machine and for WebAssembly.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BUCKETS 4096
#define WORDS 20000

struct entry {
    struct entry *next;
    char *word;
    unsigned count;
};

static struct entry *buckets[BUCKETS], *entries[WORDS];
static unsigned distinct;

static unsigned hash(const char *word) {
    unsigned state = 2166136261u;
    for (; *word; word++)
        state = (state ^ (unsigned char)*word) * 16777619;
    return state;
}

static struct entry *find_or_insert(const char *word) {
    struct entry **bucket = &buckets[hash(word) % BUCKETS];
    for (struct entry *entry = *bucket; entry; entry = entry->next)
        if (strcmp(entry->word, word) == 0)
            return entry;
    struct entry *entry = malloc(sizeof *entry);
    if (!entry)
        abort();
    *entry = (struct entry){*bucket, strdup(word), 0};
    return entries[distinct++] = *bucket = entry;
}

static int by_count(const void *left, const void *right) {
    const struct entry *a = *(struct entry *const *)left, *b = *(struct entry *const *)right;
    return a->count != b->count ? (a->count < b->count ? 1 : -1) : strcmp(a->word, b->word);
}

int main(int count, char **arguments) {
    if (count != 2)
        return 2;
    unsigned random = 1, sum = 0;
    for (int round = atoi(arguments[1]); round > 0; round--) {
        for (int i = 0; i < WORDS; i++) {
            char word[16] = "word-";
            random = random * 1664525 + 1013904223;
            // The product makes some words much more frequent than others.
            for (unsigned number = (random >> 26) * (random >> 20 & 63), at = 5; number; number /= 7)
                word[at++] = 'a' + number % 7;
            find_or_insert(word)->count++;
        }
        qsort(entries, distinct, sizeof *entries, by_count);
        sum += distinct + hash(entries[distinct / 2]->word);
        for (; distinct > 0; distinct--) {
            free(entries[distinct - 1]->word);
            free(entries[distinct - 1]);
        }
        memset(buckets, 0, sizeof buckets);
    }
    printf("%u\n", sum);
}
