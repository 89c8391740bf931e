# The folder of wasi-libc; docs/reference/programs.md says what to install.
WASI_SYSROOT ?= /usr
# A stack of 8 MiB below the data, so that an overflow ends the run and overwrites nothing.
GUARDED_STACK = -Wl,--stack-first,-z,stack-size=8388608

# The certificate contains the program, so it is stripped.
model.wasm: model.c
	clang --target=wasm32-wasi --sysroot=$(WASI_SYSROOT) -O2 -msimd128 -Wall -Wextra \
		$(GUARDED_STACK) -Wl,--strip-all model.c -o $@

# The same program without a cluster: ./model "A prompt"
model: model.c
	$(CC) -O2 -Wall -Wextra model.c -o $@ -lm
