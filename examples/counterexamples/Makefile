# The folder of wasi-libc; docs/programs.md says what to install.
WASI_SYSROOT ?= /usr

euler.wasm: euler.c
	clang --target=wasm32-wasi --sysroot=$(WASI_SYSROOT) -O2 -Wall -Wextra $< -o $@
