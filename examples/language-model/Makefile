# The folder of wasi-libc; docs/programs.md says what to install.
WASI_SYSROOT ?= /usr

# The certificate contains the program, so it is stripped. The vectors of a layer are on the stack.
model.wasm: model.c
	clang --target=wasm32-wasi --sysroot=$(WASI_SYSROOT) -O2 -msimd128 -Wall -Wextra \
		-Wl,--strip-all,-z,stack-size=262144 model.c -o $@

# The same program without a cluster: ./model "A prompt"
model: model.c
	$(CC) -O2 -Wall -Wextra model.c -o $@ -lm
