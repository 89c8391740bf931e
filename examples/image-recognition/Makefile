# The folder of wasi-libc; docs/programs.md says what to install.
WASI_SYSROOT ?= /usr

recognise.wasm: recognise.c
	clang --target=wasm32-wasi --sysroot=$(WASI_SYSROOT) -O2 -msimd128 -Wall -Wextra -Wl,--strip-all $< -o $@
