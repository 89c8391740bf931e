// Says what a picture shows, by the network ResNet-18. Reads a binary PPM file from standard input, and prints the five
// most probable classes. fetch_resnet.py writes the weights, and describes their layout.

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifdef __wasm__
#define WEIGHTS "/data/weights.bin"
#define EXPORT(name) __attribute__((export_name(name)))
#else
#define WEIGHTS "weights.bin"
#define EXPORT(name)
#endif

enum { BLOCKS = 8, CLASSES_SHOWN = 5, LARGEST_NUMBER = 65535 };

// A square of side * side pixels, row by row. Each pixel has one value for each channel.
typedef struct {
    int side, channels;
    float *values;
} Image;

typedef struct {
    struct { int inputs, outputs, kernel, stride; } shape;
    float *biases, *weights;
} Convolution;

// Only a block that halves the image has a shortcut.
typedef struct {
    Convolution first, second, shortcut;
} Block;

static struct { char magic[8]; int side, scaled_side, name_bytes; float mean[3], deviation[3]; } header;
static Convolution stem, classifier;
static Block blocks[BLOCKS];
static char *names;

_Noreturn static void fail(const char *message) {
    fprintf(stderr, "%s\n", message);
    exit(1);
}

static void *zeros(size_t count, size_t size) {
    void *memory = calloc(count, size);
    if (!memory)
        fail("there is not enough memory");
    return memory;
}

// Loading the weights

static void *load(FILE *file, void *target, size_t bytes) {
    if (fread(target, 1, bytes, file) != bytes)
        fail(WEIGHTS " is cut short: run fetch_resnet.py again");
    return target;
}

static float *load_floats(FILE *file, int count) {
    return load(file, zeros(count, sizeof(float)), count * sizeof(float));
}

static Convolution load_convolution(FILE *file) {
    Convolution layer;
    load(file, &layer.shape, sizeof layer.shape);
    int places = layer.shape.kernel * layer.shape.kernel;
    layer.biases = load_floats(file, layer.shape.outputs);
    layer.weights = load_floats(file, places * layer.shape.inputs * layer.shape.outputs);
    return layer;
}

// A worker calls this once, and begins every run with the memory that it leaves.
EXPORT("prepare") void prepare(void) {
    FILE *file = fopen(WEIGHTS, "rb");
    if (!file)
        fail("cannot open " WEIGHTS);
    load(file, &header, sizeof header);
    if (memcmp(header.magic, "resnet18", sizeof header.magic) != 0)
        fail(WEIGHTS " was not written by fetch_resnet.py");
    stem = load_convolution(file);
    for (Block *block = blocks; block < blocks + BLOCKS; block++) {
        block->first = load_convolution(file);
        block->second = load_convolution(file);
        if (block->first.shape.stride > 1)
            block->shortcut = load_convolution(file);
    }
    classifier = load_convolution(file);
    names = load(file, zeros(header.name_bytes, 1), header.name_bytes);
    fclose(file);
}

// Reading the picture

static Image new_image(int side, int channels) {
    return (Image){side, channels, zeros(side * side * channels, sizeof(float))};
}

static float *pixel(Image image, int y, int x) {
    return image.values + (y * image.side + x) * image.channels;
}

// Reads a number of the PPM header, with the blanks and comments before it and one blank after it.
static int read_number(void) {
    int character = getchar(), number = 0;
    for (; character == '#' || isspace(character); character = getchar())
        if (character == '#')
            while (character != '\n' && character != EOF)
                character = getchar();
    for (; isdigit(character) && number <= LARGEST_NUMBER; character = getchar())
        number = 10 * number + character - '0';
    if (number < 1 || number > LARGEST_NUMBER || !isspace(character))
        fail("the picture's header needs a width, a height and a largest value, each from 1 to 65535");
    return number;
}

// The old pixels of a row or column from which one new pixel is interpolated: from `first` to just before `end`.
typedef struct {
    int first, end;
    double centre, spacing;
} Window;

// The window of new pixel `index`, if the picture's shorter side is scaled to `scaled_side` and its middle is cut out.
static Window window(int index, int length, int shorter_side) {
    double scaled_length = floor((double)length * header.scaled_side / shorter_side), step = length / scaled_length;
    double centre = (rint((scaled_length - header.side) / 2) + index + 0.5) * step;
    double spacing = step > 1 ? step : 1; // A picture that shrinks needs a wider window, so that every pixel counts.
    int first = centre - 2 * spacing + 0.5, end = centre + 2 * spacing + 0.5;
    return (Window){first > 0 ? first : 0, end < length ? end : length, centre, spacing};
}

// The weight of an old pixel in bicubic interpolation.
static float weight_in(Window window, int index) {
    float distance = fabs(index + 0.5 - window.centre) / window.spacing;
    if (distance < 1)
        return (1.5f * distance - 2.5f) * distance * distance + 1;
    return ((2.5f - 0.5f * distance) * distance - 4) * distance + 2;
}

// Returns the picture as the network expects it: scaled, cropped, and with normalised colours.
static Image read_picture(void) {
    if (getchar() != 'P' || getchar() != '6')
        fail("the picture is not a binary PPM file: convert it as README.md says");
    int width = read_number(), height = read_number(), brightest = read_number();
    if (brightest > 255)
        fail("the picture has 16 bits for each colour: convert it with -depth 8");
    unsigned char *colours = zeros(height, 3 * width);
    if (fread(colours, 3 * width, height, stdin) != (size_t)height)
        fail("the picture is cut short");

    Image image = new_image(header.side, 3);
    int shorter_side = width < height ? width : height;
    for (int y = 0; y < image.side; y++) {
        Window rows = window(y, height, shorter_side);
        float *line = zeros(3 * width, sizeof(float)), rows_weight = 0;
        for (int row = rows.first; row < rows.end; row++) {
            float weight = weight_in(rows, row);
            rows_weight += weight;
            for (int i = 0; i < 3 * width; i++)
                line[i] += weight * colours[(size_t)row * 3 * width + i];
        }
        for (int x = 0; x < image.side; x++) {
            Window columns = window(x, width, shorter_side);
            float *sums = pixel(image, y, x), columns_weight = 0;
            for (int column = columns.first; column < columns.end; column++) {
                float weight = weight_in(columns, column);
                columns_weight += weight;
                for (int c = 0; c < 3; c++)
                    sums[c] += weight * line[3 * column + c];
            }
            for (int c = 0; c < 3; c++) {
                float brightness = sums[c] / (rows_weight * columns_weight * brightest);
                brightness = brightness < 0 ? 0 : brightness > 1 ? 1 : brightness;
                sums[c] = (brightness - header.mean[c]) / header.deviation[c];
            }
        }
        free(line);
    }
    free(colours);
    return image;
}

// The network

// Nearly all time is spent in this loop, which the compiler turns into vector instructions.
static void add_multiple(float *restrict sums, float factor, const float *restrict values, int count) {
    for (int i = 0; i < count; i++)
        sums[i] += factor * values[i];
}

static Image convolve(Image in, const Convolution *layer) {
    int kernel = layer->shape.kernel, stride = layer->shape.stride;
    Image out = new_image((in.side - 1) / stride + 1, layer->shape.outputs);
    for (int i = 0; i < out.side * out.side; i++)
        memcpy(out.values + i * out.channels, layer->biases, out.channels * sizeof(float));
    // One place of the kernel at a time, so that its weights stay in the processor's cache.
    for (int place = 0; place < kernel * kernel; place++) {
        const float *weights = layer->weights + place * in.channels * out.channels;
        for (int y = 0; y < out.side; y++)
            for (int x = 0; x < out.side; x++) {
                int row = y * stride + place / kernel - kernel / 2, column = x * stride + place % kernel - kernel / 2;
                if (row < 0 || row >= in.side || column < 0 || column >= in.side)
                    continue;
                const float *inputs = pixel(in, row, column);
                for (int c = 0; c < in.channels; c++)
                    if (inputs[c] != 0) // `rectify` leaves many zeros.
                        add_multiple(pixel(out, y, x), inputs[c], weights + c * out.channels, out.channels);
            }
    }
    return out;
}

// Replaces negative values by 0, in place.
static Image rectify(Image image) {
    for (int i = 0; i < image.side * image.side * image.channels; i++)
        image.values[i] = image.values[i] > 0 ? image.values[i] : 0;
    return image;
}

// Halves a rectified image: each new pixel has the largest values of 3 by 3 old ones.
static Image pool_largest(Image in) {
    Image out = new_image((in.side + 1) / 2, in.channels);
    for (int row = 0; row < in.side; row++)
        for (int column = 0; column < in.side; column++)
            for (int y = row / 2; y <= (row + 1) / 2 && y < out.side; y++)
                for (int x = column / 2; x <= (column + 1) / 2 && x < out.side; x++)
                    for (int c = 0; c < in.channels; c++)
                        if (pixel(out, y, x)[c] < pixel(in, row, column)[c])
                            pixel(out, y, x)[c] = pixel(in, row, column)[c];
    return out;
}

static Image pool_average(Image in) {
    Image out = new_image(1, in.channels);
    for (int i = 0; i < in.side * in.side; i++)
        add_multiple(out.values, 1.0f / (in.side * in.side), in.values + i * in.channels, in.channels);
    return out;
}

// Returns a score for each class. The images on the way take 11 MB together, and are not freed.
static float *classify(Image picture) {
    Image image = pool_largest(rectify(convolve(picture, &stem)));
    for (const Block *block = blocks; block < blocks + BLOCKS; block++) {
        Image sum = convolve(rectify(convolve(image, &block->first)), &block->second);
        Image bypass = block->shortcut.weights ? convolve(image, &block->shortcut) : image;
        add_multiple(sum.values, 1, bypass.values, sum.side * sum.side * sum.channels);
        image = rectify(sum);
    }
    return convolve(pool_average(image), &classifier).values;
}

// The answer

static int index_of_largest(const float *values, int count) {
    int largest = 0;
    for (int i = 1; i < count; i++)
        if (values[i] > values[largest])
            largest = i;
    return largest;
}

static const char *name_of(int class) {
    const char *name = names;
    while (class-- > 0)
        name += strlen(name) + 1;
    return name;
}

int main(void) {
    if (!names)
        prepare();
    float *scores = classify(read_picture()), total = 0;
    int classes = classifier.shape.outputs, best = index_of_largest(scores, classes);
    float best_score = scores[best];
    for (int class = 0; class < classes; class++)
        total += expf(scores[class] - best_score);
    for (int rank = 0; rank < CLASSES_SHOWN && rank < classes; rank++) {
        int class = index_of_largest(scores, classes);
        printf("%6.2f%% %4d %s\n", 100 * expf(scores[class] - best_score) / total, class, name_of(class));
        scores[class] = -INFINITY;
    }
    printf("best: %s, class %d\n", name_of(best), best);
}
