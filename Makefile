# The commands for building and testing. `make` alone lists them.
#
# `make test` and `make demo` first run scripts/setup, which finds what the machine lacks (see there).

CARGO ?= cargo
TARGET := $(or $(CARGO_TARGET_DIR),target)
RELEASE := $(TARGET)/release
DEBUG := $(TARGET)/debug
PEERS := $(TARGET)/bench-peers
ARB := $(TARGET)/arb
# The executables look for it at ../lib/quorate/python from their own folder.
PYTHON_RUNTIME := $(TARGET)/lib/quorate/python
EXECUTABLES := --bins $(addprefix --package quorate-,coordinator worker gateway sandbox)

# Links this machine's GMP and MPFR if they are new enough. `SYSTEM_GMP=no` builds the bundled ones and links them statically.
GMP = $(if $(filter no,$(SYSTEM_GMP)),,$$(scripts/system-gmp && echo --features quorate-coordinator/system-gmp))

# `SEED=N` replaces the seed of .cargo/config.toml.
ifdef SEED
export PROPTEST_RNG_SEED := $(SEED)
endif

.DEFAULT_GOAL := help

.PHONY: help demo page quick test ci remaining-tests test-long test-platforms check build packages windows-zip test-packages bench bench-peers clean format-check clippy doc optional-checks python \
	javascript browser test-programs python-runtime test-runtime bench-python bench-shards bench-analysis manual

help: ## list these commands
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1	\2/p' Makefile | expand -t 24

# With the second package, `make test` can use what this builds. Without `worker`, it needs no wgpu.
demo: ## a million digits of pi, agreed on by an embedded cluster of three workers
	@scripts/setup build
	$(CARGO) build --locked --bin coordinator --package quorate-coordinator --package quorate-features $(GMP)
	$(DEBUG)/coordinator submit --embedded jobs/pi-digits.toml

page: ## a cluster of three workers and a liar on this machine, and the page that shows them at work
	@scripts/setup build
	$(CARGO) build --locked --workspace --bins $(GMP)
	@scripts/page $(DEBUG) $(DEBUG)/page

# `--workspace` gives the features of a plain `cargo build --release`, so that both share one build.
build: ## the executables, optimised: coordinator, worker, quorate-gateway and quorate-sandbox in target/release
	@scripts/setup build
	$(CARGO) build --release --locked --workspace --bins $(GMP)

BUILD_PYTHON_RUNTIME := PYTHONPATH=sandbox/python python3 -B -m recipe $(PYTHON_RUNTIME)

python-runtime: ## CPython for the sandbox, which Python jobs need; the first build on a machine takes some minutes
	@scripts/setup python
	@$(BUILD_PYTHON_RUNTIME)

# A profile inherits the levels of single crates from `release`; this flag overrides them all.
OPTIMISE_ALL := --config 'target."cfg(all())".rustflags = ["-Copt-level=3"]'

# QUORATE_PROGRAMS=DIR takes the finished programs in that folder, and builds none. WINDOWS=yes adds the zip.
packages: python-runtime ## a Debian package, a tarball and a wheel, with the executables and the Python runtime, in target/packages
	@scripts/setup packages
	$(if $(QUORATE_PROGRAMS),,$(CARGO) build --profile dist --locked $(EXECUTABLES) $(OPTIMISE_ALL))
	packages/make $(or $(QUORATE_PROGRAMS),$(TARGET)/dist) $(PYTHON_RUNTIME)
	$(if $(filter yes,$(WINDOWS)),@$(MAKE) --no-print-directory windows-zip)

WINDOWS_TARGET := x86_64-pc-windows-gnu

windows-zip: ## on Debian: a zip with coordinator.exe and worker.exe, in target/packages
	@scripts/setup windows
	scripts/cross-cargo $(WINDOWS_TARGET) build --profile dist --bins --features quorate-arithmetic/cross-gmp \
		$(addprefix --package quorate-,arithmetic coordinator worker) $(OPTIMISE_ALL)
	python3 -B packages/make_zip.py $(TARGET)/platforms/$(WINDOWS_TARGET)/dist $(TARGET)/packages

SKIPPED := $(TARGET)/test-packages/skipped

# A test that cannot run here says why, and the end repeats that.
test-packages: packages ## try the wheel, and (as root) the Debian package, the image, and jobs on Kubernetes and Slurm
	@mkdir -p $(dir $(SKIPPED)) && : >$(SKIPPED)
	@[ "$$(id -u)" != 0 ] || scripts/setup schedulers || true
	packages/test-wheel
	packages/test
	packages/test-image
	packages/test-kubernetes
	packages/test-slurm
	@if [ -s $(SKIPPED) ]; then cat $(SKIPPED); else echo 'test-packages: every test ran and passed'; fi

WITH_LINTS := RUSTC_WORKSPACE_WRAPPER="$(CURDIR)/scripts/rustc-with-lints"
TEST_WHEELS := $(TARGET)/test-wheels
TEST_SYMPY := $(TARGET)/test-sympy
# Python must be allowed to fill its cache, or each test would compile the standard library anew. The tests that run beside a
# worker would leave it no processor time at its low priority.
TEST_ENVIRONMENT := QUORATE_PROGRAMS="$(abspath $(TARGET))/ci" QUORATE_WORKER_NORMAL_PRIORITY=true QUORATE_NO_GPU_RECORDS=true \
	PYTHONDONTWRITEBYTECODE= PYTHONPYCACHEPREFIX="$(abspath $(TARGET))/tmp/pycache" \
	QUORATE_CODE_CACHE="$(abspath $(TARGET))/tmp/code-cache" \
	PYTHONPATH="$(CURDIR)/tests/browser:$(CURDIR)/clients/python/src:$(CURDIR)/examples/tests"
RUN_TESTS := $(TEST_ENVIRONMENT) python3 scripts/run_tests.py \
	--python tests/browser tests/manual clients/python/tests sandbox/python/tests examples/*/tests
# Compiles the runtime to machine code before the tests compete for the processor. If that fails, they say why.
COMPILE_PYTHON_RUNTIME := $(TEST_ENVIRONMENT) $(TARGET)/ci/worker compute sandbox/python/tests/nothing.py >/dev/null 2>&1

PROFILE := test

test: ## `cargo test`, which needs only the compiler, and a job on a GPU if there is an adapter
	@scripts/setup test
	@CARGO="$(CARGO)" scripts/test $(PROFILE) --locked $(GMP)

ci: ## the gate of a landing: `make test`, the lints, and all other tests except the long ones
	@.ci/run

# The last step of .ci/run.
remaining-tests:
	@$(COMPILE_PYTHON_RUNTIME) || true
	@$(RUN_TESTS) --rust $(TARGET)/test-programs.json --workspace . --passed $(TARGET)/test.log --skipped-checks $(TARGET)/skipped-checks

LIST_PROGRAMS := --message-format=json-render-diagnostics
QUICK_BUILD = $(CARGO) build --profile quick --package quorate-$(subst _,-,$(PART)) $(LIST_PROGRAMS)
HAS_NAMED_TESTS = $(shell grep -lsxF '[[test]]' $(PART)/Cargo.toml crates/*/$(PART)/Cargo.toml)

# The end-to-end tests start the executables.
quick: ## the tests of one crate, built incrementally: make quick PART=digits [ONLY=part_of_a_name]
	@[ -n "$(PART)" ] || { echo "give PART=NAME, one of: $(notdir $(wildcard crates/*/*)) worker coordinator gateway sandbox fuzz tests" >&2; exit 2; }
	@mkdir -p $(TARGET)/quick
	$(if $(filter tests,$(PART)),$(CARGO) build --profile quick $(EXECUTABLES))
	$(QUICK_BUILD) --tests >$(TARGET)/quick/$(PART).json
	$(if $(HAS_NAMED_TESTS),$(QUICK_BUILD) --test '*' >>$(TARGET)/quick/$(PART).json)
	@python3 scripts/run_tests.py --rust $(TARGET)/quick/$(PART).json --only '$(ONLY)' --slowest 3

# The tests that compare a generated page with the code write that page instead.
manual: test-programs ## write the generated pages anew: the reference of commands and settings, and the table of the policy's keys
	@QUORATE_WRITE_PAGES=1 python3 scripts/run_tests.py --rust $(TARGET)/test-programs.json --only matches_the_code --slowest 0

# One build runs clippy and rustdoc, and makes the tests and the executables that the end-to-end tests start.
# `--test '*'` omits the unit tests, `--tests` omits the programs with `test = false`, and Cargo heeds only one of them.
test-programs:
	@mkdir -p $(TARGET)
	$(WITH_LINTS) $(CARGO) build --profile ci --workspace --bins --test '*' --bench '*' --locked $(GMP) $(LIST_PROGRAMS) >$(TARGET)/test-programs.json
	$(WITH_LINTS) $(CARGO) build --profile ci --workspace --tests --examples --locked $(GMP) $(LIST_PROGRAMS) >>$(TARGET)/test-programs.json

# Where clang cannot build the runtime, the tests of Python jobs are skipped.
test-runtime: $(TEST_WHEELS)/downloaded $(TEST_SYMPY)/installed
	@if scripts/setup python >/dev/null 2>&1; then $(BUILD_PYTHON_RUNTIME); fi

$(TEST_WHEELS)/downloaded: sandbox/python/tests/wheels.txt
	$(TARGET)/python-tools/bin/python -m pip download --quiet --disable-pip-version-check --no-deps --dest $(@D) --requirement $<
	@touch $@

$(TEST_SYMPY)/installed: clients/python/tests/requirements.txt
	rm -rf $(@D)
	$(TARGET)/python-tools/bin/python -m pip install --quiet --disable-pip-version-check --no-deps --no-compile --target $(@D) --requirement $<
	@touch $@

# They start the executables that `make ci` has built.
browser: ## the tests in Python: the page in headless Chromium, the dashboard, the client, Python jobs, and the examples
	$(RUN_TESTS)

# Those marked #[ignore = "long: …"] and those of the examples with real weights, with a line for each, and a summary.
test-long: ## the tests that take minutes, and many more random cases with a new seed
	@scripts/setup ci
	@scripts/setup tint
	@scripts/setup pari
	@scripts/setup drivers || true
	@$(MAKE) --no-print-directory $(ARB)/installed test-runtime test-programs
	@CARGO="$(CARGO)" ARB_PYTHON="$(abspath $(ARB))/venv/bin/python" $(TEST_ENVIRONMENT) scripts/test-long

# PLATFORMS=windows or PLATFORMS=arm runs one part.
test-platforms: ## on x86 Debian: test Windows under wine and ARM Linux under qemu, and type-check for Apple Silicon
	@scripts/setup ci
	@scripts/setup platforms
	@$(MAKE) --no-print-directory test-programs
	@$(TEST_ENVIRONMENT) scripts/test-platforms $(PLATFORMS)

check: format-check clippy doc optional-checks python javascript ## formatting, lints, documentation, licences and advisories

format-check:
	$(CARGO) fmt --all --check || ! scripts/lints-are-errors

LINTS = $$(scripts/lints-are-errors && echo -Dwarnings || echo --cap-lints=warn)

# `--all-targets` omits the programs with `test = false`.
clippy:
	$(CARGO) clippy --workspace --all-targets --locked $(GMP) -- $(LINTS)
	$(CARGO) clippy --workspace --test '*' --locked $(GMP) -- $(LINTS)

doc:
	RUSTDOCFLAGS="$(LINTS)" $(CARGO) doc --workspace --no-deps --locked $(GMP)

# ruff reads all Python except the peers of the benchmarks; mypy reads the sources among it, and all of examples/.
python:
	@scripts/setup lints
	$(TARGET)/python-tools/bin/ruff check --no-cache --extend-exclude benches/peers,$(TARGET) .
	$(TARGET)/python-tools/bin/mypy --strict --cache-dir=$(TARGET)/python-tools/cache --exclude-gitignore \
		--exclude '^(tests|clients/python/tests|sandbox/python/tests|benches/peers)/' .

javascript:
	@scripts/setup lints
	cd gateway && $(abspath $(TARGET))/node-tools/node_modules/.bin/biome lint --error-on-warnings

optional-checks:
	@scripts/optional-checks

bench: ## the figures: digits per second against a plain baseline, agreement throughput
	@scripts/setup build
	$(CARGO) bench --package quorate-benches --locked

PEERS_PYTHON = PYTHONPATH=benches PYTHONPYCACHEPREFIX=$(abspath $(PEERS))/cache $(PEERS)/venv/bin/python

# PEERS_OPTIONS=--quick tries it in some minutes and leaves the pages as they are.
bench-peers: ## Quorate beside Ray, Dask, Celery and others on this machine, in 10 to 15 minutes, into docs/reference/figures.md
	@scripts/setup peers
	@$(MAKE) --no-print-directory $(PEERS)/installed
	$(CARGO) build --release --locked --bin coordinator --bin worker
	$(PEERS_PYTHON) -m unittest peers.test_counting
	$(PEERS_PYTHON) -m peers --coordinator $(RELEASE)/coordinator --output $(PEERS) $(PEERS_OPTIONS)

# PYTHON_OPTIONS=--quick tries it in a minute or two.
bench-python: build python-runtime ## Python functions on a cluster, beside native CPython and Dask
	@$(MAKE) --no-print-directory $(PEERS)/installed
	PYTHONPATH=benches:clients/python/src PYTHONPYCACHEPREFIX=$(abspath $(PEERS))/cache \
		$(PEERS)/venv/bin/python -m python_jobs $(RELEASE) $(PYTHON_OPTIONS)

bench-shards: build ## shards on three coordinators, and their writes beside etcd, in three minutes
	@scripts/setup peers
	@$(MAKE) --no-print-directory $(PEERS)/installed
	PYTHONPATH=benches:clients/python/src PYTHONPYCACHEPREFIX=$(abspath $(PEERS))/cache \
		$(PEERS)/venv/bin/python -m shared_state $(RELEASE)

ANALYSIS_BENCH := $(CARGO) bench --package quorate-benches --bench analysis --locked

# ANALYSIS_OPTIONS='--only TEXT' chooses among the rows.
bench-analysis: ## integrals and infinite sums to 100 digits, beside Arb and mpmath, and identities to 1,000 digits
	@scripts/setup build
	@$(MAKE) --no-print-directory $(ARB)/installed
	$(ANALYSIS_BENCH) --no-run
	PYTHONPATH=benches $(ARB)/venv/bin/python -B -m analysis $(ANALYSIS_OPTIONS) -- $(ANALYSIS_BENCH) --quiet

$(ARB)/installed: benches/analysis/requirements.txt
	python3 -m venv --clear $(ARB)/venv
	$(ARB)/venv/bin/python -m pip install --quiet --disable-pip-version-check --no-deps --requirement $<
	touch $@

# Python's packages stay in this folder.
$(PEERS)/installed: benches/peers/requirements.txt
	python3 -m venv --clear $(PEERS)/venv
	$(PEERS)/venv/bin/python -m pip install --quiet --disable-pip-version-check --no-deps --requirement $<
	touch $@

clean: ## remove everything that was built (results/ stays)
	$(CARGO) clean
