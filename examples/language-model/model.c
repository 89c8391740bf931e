// Continues a prompt by the 20 tokens that a GPT-2 model finds most likely, and writes both on one line.
// The prompt is the first argument, or else a line on standard input. convert.py describes the file of weights.

#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#ifdef __wasm_simd128__
#include <wasm_simd128.h>
#endif

#ifdef __wasi__
#define WEIGHTS "/data/weights.bin"
#define EXPORT(name) __attribute__((export_name(name)))
#else
#define WEIGHTS "weights.bin"
#define EXPORT(name)
#endif

enum { NEW_TOKENS = 20, PROMPT_BYTES_MAX = 4096, CODE_POINTS = 0x40000, BLOCK = 64 };
enum { OTHER, LETTER, NUMBER, SPACE };

// A weight is its byte times the scale of its row. The number of columns is a multiple of BLOCK.
typedef struct { int rows, columns; int8_t *bytes; float *scales; } Matrix;
typedef struct { Matrix matrix; float *bias; } Linear;
typedef struct { float *gain, *bias; } Norm;
typedef struct { Norm attention_norm, network_norm; Linear attention_in, attention_out, network_in, network_out; } Layer;
typedef struct { int32_t left, right, joined; } Merge;

static struct {
    char magic[8];
    int32_t layers, heads, width, positions, tokens, merges, end_token;
    float epsilon;
} config;
static uint8_t *character_classes;
static int32_t *byte_tokens, *text_offsets;
static char *token_texts;
static Merge *merges;
static float *embedding_middles, *embedding_spreads, *position_embeddings;
static Matrix embeddings;
static Layer *layers;
static Norm final_norm;

static _Noreturn void fail(const char *message) {
    fputs(message, stderr);
    fputs("\n", stderr);
    exit(1);
}

static void *allocate(size_t count, size_t size) {
    void *memory = calloc(count, size);
    if (!memory) fail("out of memory: raise memory_mib in the job file");
    return memory;
}

// Loading

static void *read_array(FILE *file, size_t count, size_t size) {
    void *array = allocate(count, size);
    if (fread(array, size, count, file) != count) fail(WEIGHTS " is cut short: run convert.py again");
    return array;
}

static float *read_floats(FILE *file, int count) { return read_array(file, count, sizeof(float)); }

static Matrix read_matrix(FILE *file, int rows, int columns) {
    int8_t *bytes = read_array(file, rows, columns);
    return (Matrix){rows, columns, bytes, read_floats(file, rows)};
}

static Linear read_linear(FILE *file, int outputs, int inputs) {
    Matrix matrix = read_matrix(file, outputs, inputs);
    return (Linear){matrix, read_floats(file, outputs)};
}

static Norm read_norm(FILE *file) {
    float *gain = read_floats(file, config.width);
    return (Norm){gain, read_floats(file, config.width)};
}

// A worker calls this once, and starts every run with the memory that it leaves.
EXPORT("prepare") void prepare(void) {
    FILE *file = fopen(WEIGHTS, "rb");
    if (!file) fail("cannot open " WEIGHTS ": convert.py writes it");
    if (!fread(&config, sizeof config, 1, file) || memcmp(config.magic, "GPT2INT8", 8))
        fail(WEIGHTS " was not written by convert.py");
    int width = config.width;
    character_classes = read_array(file, CODE_POINTS, 1);
    byte_tokens = read_array(file, 256, sizeof(int32_t));
    merges = read_array(file, config.merges, sizeof(Merge));
    text_offsets = read_array(file, config.tokens + 1, sizeof(int32_t));
    token_texts = read_array(file, text_offsets[config.tokens], 1);
    embedding_middles = read_floats(file, width);
    embedding_spreads = read_floats(file, width);
    embeddings = read_matrix(file, config.tokens, width);
    position_embeddings = read_floats(file, config.positions * width);
    layers = allocate(config.layers, sizeof(Layer));
    for (Layer *layer = layers; layer < layers + config.layers; layer++) {
        layer->attention_norm = read_norm(file);
        layer->attention_in = read_linear(file, 3 * width, width);
        layer->attention_out = read_linear(file, width, width);
        layer->network_norm = read_norm(file);
        layer->network_in = read_linear(file, 4 * width, width);
        layer->network_out = read_linear(file, width, 4 * width);
    }
    final_norm = read_norm(file);
    fclose(file);
}

// The tokenizer

static int is_continuation_byte(char byte) { return (byte & 0xC0) == 0x80; }

// Returns the class of the UTF-8 character that begins at `text`.
static int class_at(const char *text) {
    uint32_t code = (uint8_t)text[0];
    int length = code < 0xC0 ? 1 : code < 0xE0 ? 2 : code < 0xF0 ? 3 : 4;
    if (length > 1) code &= 0x7F >> length;
    for (int i = 1; i < length && is_continuation_byte(text[i]); i++) code = code << 6 | (text[i] & 0x3F);
    return code < CODE_POINTS ? character_classes[code] : OTHER;
}

// Returns the end of the word at `start`. A word is a contraction, or characters of one class after an optional blank.
static const char *word_end(const char *start) {
    static const char *const contractions[] = {"'s", "'t", "'re", "'ve", "'m", "'ll", "'d", NULL};
    for (const char *const *each = contractions; *each; each++)
        if (!strncmp(start, *each, strlen(*each))) return start + strlen(*each);
    const char *end = start + (start[0] == ' ' && start[1] && class_at(start + 1) != SPACE), *last;
    int class = class_at(end);
    do {
        last = end++;
        while (is_continuation_byte(*end)) end++;
    } while (*end && class_at(end) == class);
    // The last of several spaces is left for the next word.
    return class == SPACE && *end && last > start ? last : end;
}

// Turns each word into a token for each byte, and applies the merges in order. Returns the number of tokens.
static int tokenize(const char *text, int *tokens) {
    int count = 0;
    while (*text) {
        int *word = tokens + count, length = 0;
        for (const char *end = word_end(text); text < end; text++) word[length++] = byte_tokens[(uint8_t)*text];
        for (const Merge *merge = merges; merge < merges + config.merges && length > 1; merge++)
            for (int i = 0; i + 1 < length; i++)
                if (word[i] == merge->left && word[i + 1] == merge->right) {
                    word[i] = merge->joined;
                    length--;
                    memmove(word + i + 1, word + i + 2, (length - i - 1) * sizeof(int));
                }
        count += length;
    }
    return count;
}

// Writes the text of a token, with a line break as \n and a backslash as \\.
static void write_token(int token) {
    for (const char *byte = token_texts + text_offsets[token]; byte < token_texts + text_offsets[token + 1]; byte++) {
        if (*byte == '\n' || *byte == '\\') putchar('\\');
        putchar(*byte == '\n' ? 'n' : *byte);
    }
}

// The model

// Nearly all time is spent here. Compilers unroll or vectorize the inner loops, because their length is fixed.
static int32_t dot(const int8_t *weights, const int16_t *inputs, int count) {
#ifdef __wasm_simd128__
    v128_t sums = wasm_i32x4_splat(0);
    for (; count > 0; count -= BLOCK, weights += BLOCK, inputs += BLOCK)
        for (int i = 0; i < BLOCK; i += 8)
            sums = wasm_i32x4_add(sums, wasm_i32x4_dot_i16x8(wasm_i16x8_load8x8(weights + i), wasm_v128_load(inputs + i)));
    return sums[0] + sums[1] + sums[2] + sums[3];
#else
    int32_t sum = 0;
    for (; count > 0; count -= BLOCK, weights += BLOCK, inputs += BLOCK)
        for (int i = 0; i < BLOCK; i++) sum += weights[i] * inputs[i];
    return sum;
#endif
}

// Rounds the input to the largest 16-bit integers with which no sum overflows, and multiplies in integers.
static void multiply(Matrix matrix, const float *input, float *output) {
    float largest = 1e-20f, limit = fminf(INT16_MAX, INT32_MAX / 127 / matrix.columns);
    for (int i = 0; i < matrix.columns; i++) largest = fmaxf(largest, fabsf(input[i]));
    float step = largest / limit;
    int16_t rounded[matrix.columns];
    for (int i = 0; i < matrix.columns; i++) rounded[i] = rintf(input[i] / step);
    for (int row = 0; row < matrix.rows; row++)
        output[row] = dot(matrix.bytes + row * matrix.columns, rounded, matrix.columns) * step * matrix.scales[row];
}

static void apply(Linear linear, const float *input, float *output) {
    multiply(linear.matrix, input, output);
    for (int i = 0; i < linear.matrix.rows; i++) output[i] += linear.bias[i];
}

static void normalize(Norm norm, const float *input, float *output) {
    float mean = 0, squares = 0;
    for (int i = 0; i < config.width; i++) mean += input[i];
    mean /= config.width;
    for (int i = 0; i < config.width; i++) squares += (input[i] - mean) * (input[i] - mean);
    float deviation = sqrtf(squares / config.width + config.epsilon);
    for (int i = 0; i < config.width; i++) output[i] = (input[i] - mean) / deviation * norm.gain[i] + norm.bias[i];
}

static float gelu(float x) { return x / (1 + expf(-1.5957691f * (x + 0.044715f * x * x * x))); }

// Each head averages the values up to `position`, weighted by how well their keys match the query at `position`.
// `cache` has a query, a key and a value for each position.
static void attend(const float *cache, int position, float *output) {
    int width = config.width, size = width / config.heads;
    memset(output, 0, width * sizeof(float));
    for (int head = 0; head < width; head += size) {
        const float *query = cache + 3 * width * position + head, *keys = cache + width + head, *values = keys + width;
        float scores[position + 1], best = -INFINITY, total = 0;
        for (int past = 0; past <= position; past++) {
            float score = 0;
            for (int i = 0; i < size; i++) score += query[i] * keys[3 * width * past + i];
            scores[past] = score / sqrtf(size);
            best = fmaxf(best, scores[past]);
        }
        for (int past = 0; past <= position; past++) total += scores[past] = expf(scores[past] - best);
        for (int past = 0; past <= position; past++)
            for (int i = 0; i < size; i++) output[head + i] += scores[past] / total * values[3 * width * past + i];
    }
}

// Passes a token through all layers, adds it to the cache of each, and leaves the result in `state`.
static void feed(int token, int position, float **caches, float *state) {
    int width = config.width;
    float narrow[width], wide[4 * width], change[width];
    for (int i = 0; i < width; i++)
        state[i] = embeddings.bytes[token * width + i] * embeddings.scales[token] * embedding_spreads[i] +
                   embedding_middles[i] + position_embeddings[position * width + i];
    for (int index = 0; index < config.layers; index++) {
        const Layer *layer = &layers[index];
        normalize(layer->attention_norm, state, narrow);
        apply(layer->attention_in, narrow, caches[index] + 3 * width * position);
        attend(caches[index], position, narrow);
        apply(layer->attention_out, narrow, change);
        for (int i = 0; i < width; i++) state[i] += change[i];
        normalize(layer->network_norm, state, narrow);
        apply(layer->network_in, narrow, wide);
        for (int i = 0; i < 4 * width; i++) wide[i] = gelu(wide[i]);
        apply(layer->network_out, wide, change);
        for (int i = 0; i < width; i++) state[i] += change[i];
    }
}

// The middles of the embeddings would add the same to every score, and are left out.
static int most_likely_token(const float *state) {
    float input[config.width], *scores = allocate(config.tokens, sizeof(float));
    normalize(final_norm, state, input);
    for (int i = 0; i < config.width; i++) input[i] *= embedding_spreads[i];
    multiply(embeddings, input, scores);
    int best = 0;
    for (int token = 1; token < config.tokens; token++)
        if (scores[token] > scores[best]) best = token;
    free(scores);
    return best;
}

int main(int count, char **arguments) {
    static char line[PROMPT_BYTES_MAX + 2];
    static int tokens[PROMPT_BYTES_MAX + NEW_TOKENS];
    if (!layers) prepare();
    if (count < 2 && fgets(line, sizeof line, stdin)) line[strcspn(line, "\n")] = 0;
    const char *prompt = count < 2 ? line : arguments[1];
    if (!*prompt) fail("give a prompt, as an argument or as a line on standard input");
    if (strlen(prompt) > PROMPT_BYTES_MAX) fail("the prompt is longer than 4096 bytes");
    int length = tokenize(prompt, tokens), end = length + NEW_TOKENS;
    if (end > config.positions) fail("prompt and answer have more tokens than the model can read");

    float state[config.width], *caches[config.layers];
    for (int index = 0; index < config.layers; index++) caches[index] = allocate(3 * config.width * end, sizeof(float));
    for (int position = 0; position < end; position++) {
        if (position >= length) tokens[position] = most_likely_token(state);
        if (tokens[position] == config.end_token) break;
        write_token(tokens[position]);
        if (position + 1 < end) feed(tokens[position], position, caches, state);
    }
    putchar('\n');
    return 0;
}
