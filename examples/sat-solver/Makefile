# The folder of wasi-libc; docs/reference/programs.md says what to install.
WASI_SYSROOT ?= /usr
# A stack of 8 MiB below the data, so that an overflow ends the run and overwrites nothing.
GUARDED_STACK = -Wl,--stack-first,-z,stack-size=8388608
COMPILE = clang --target=wasm32-wasi --sysroot=$(WASI_SYSROOT) -O2 -w $(GUARDED_STACK) -Wl,--strip-all
# Fetches source packages from the machine's mirror of Debian. Where that fails, the makers are asked.
DEBIAN_SOURCE ?= ../../scripts/debian-source

.DELETE_ON_ERROR:
.PHONY: all
all: picosat.wasm drat-trim.wasm formulas

# These are PicoSAT's own switches, and wasi-libc's for `signal`.
picosat.wasm: no_processes.h | sources/picosat
	cd $| && ./configure.sh --trace >/dev/null && ./mkconfig.sh >config.h
	$(COMPILE) -DNDEBUG -DTRACE -DNGETRUSAGE -DNALLSIGNALS -D_WASI_EMULATED_SIGNAL -include no_processes.h \
		$|/picosat.c $|/app.c $|/main.c $|/version.c -lwasi-emulated-signal -o $@

# The tests of the solver CaDiCaL contain the checker.
drat-trim.wasm: | sources/cadical
	$(COMPILE) $|/test/cnf/drat-trim.c -o $@

formulas: pigeons.py
	mkdir -p $@
	python3 pigeons.py 7 7 >$@/7-in-7.cnf
	python3 pigeons.py 8 7 >$@/8-in-7.cnf

picosat_ADDRESS = https://fmv.jku.at/picosat/picosat-965.tar.gz
picosat_SHA256 = 15169b4f28ba8f628f353f6f75a100845cdef4a2244f101a02b6e5a26e46a754
cadical_ADDRESS = https://github.com/arminbiere/cadical/archive/refs/tags/rel-1.5.3.tar.gz
cadical_SHA256 = 0ff521ed36d57478a8dbc610e0d27536c9d3a2154d859152f33f8733a6dca31e

sources/picosat sources/cadical: sources/%:
	rm -rf $@.part
	mkdir -p $@.part/source
	{ $(DEBIAN_SOURCE) $@.part $* && mv $@.part/*.orig.tar.gz $@.part/source.tar.gz; } \
		|| curl --fail --location --output $@.part/source.tar.gz $($*_ADDRESS)
	echo '$($*_SHA256)  $@.part/source.tar.gz' | shasum -a 256 --check
	tar -xzf $@.part/source.tar.gz --strip-components=1 --no-same-owner -C $@.part/source
	mv $@.part/source $@
	rm -r $@.part
