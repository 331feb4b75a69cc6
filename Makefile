# `make demo` shows it, and `make test` tests it. Both set up everything they need in
# .venv, from the package index only. Python 3.14 or newer must be on PATH (PYTHON=… chooses).

PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
STAMP := $(VENV)/.installed
COMPILED := $(VENV)/.compiled
BENCHMARKS := $(subst /,.,$(basename $(filter-out benchmarks/harness/%,$(wildcard benchmarks/*/*.py))))
PLATFORMS ?= 3.14 3.15 windows macos
# One more than there are cores, because many tests wait for real processes.
WORKERS ?= $(shell $(PYTHON) -c 'import os; print(os.cpu_count() + 1)')
PYTEST = $(BIN)/python -m pytest -n $(WORKERS) --dist worksteal
# Otherwise each pytest that a test starts compiles its plugins and test files again.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: demo wheel lowest platforms test programs test-system system-pytest lint types layers docs reference transcripts bench-smoke bench soak conformance check clean setup

$(STAMP): pyproject.toml .ci/constraints.txt kube_actors/__init__.py
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 14))' || \
	  { echo "kube_actors needs Python 3.14 or newer: make PYTHON=/path/to/python3.14 …" >&2; exit 2; }
	@test -x $(BIN)/python || $(PYTHON) -m venv $(VENV) || \
	  { echo "this Python cannot make a virtual environment: install its venv module" >&2; exit 2; }
	.ci/install $(VENV) $(BIN)/python --constraint .ci/constraints.txt --editable '.[dev]'
	@$(BIN)/python -m compileall -q -j0 kube_actors
	@touch $(STAMP)

# Compiles the libraries and the test files once, which every worker and container would otherwise do.
$(COMPILED): $(STAMP)
	@find $(VENV)/lib -name '*.py' | grep -vE '/(_?tests|mypyc?|fontTools|kubernetes/aio)/' | \
	  xargs -P $(WORKERS) -n 1000 $(BIN)/python -m compileall -qq || true
	@find tests -name 'test_*.py' | sort | xargs -P $(WORKERS) -n 250 $(BIN)/python -m pytest --collect-only >/dev/null || true
	@touch $(COMPILED)

setup: $(COMPILED)

demo: $(STAMP)
	$(BIN)/kube-actors demo

test: $(COMPILED)
	$(PYTEST) -m "not system and not soak" $(ARGS)

programs: $(STAMP)
	.ci/programs $(VENV)

# Without ARGS, also the tutorials.
test-system: system-pytest $(if $(ARGS),,wheel)

system-pytest: $(COMPILED) programs
	$(PYTEST) -m "system and not soak" $(ARGS)

wheel: programs
	.ci/installed git $(BIN)/python $(ARGS)

lowest: $(STAMP)
	.ci/installed lowest $(BIN)/python

platforms: $(STAMP)
	@status=0; for platform in $(PLATFORMS); do \
	  .ci/platforms $$platform $(BIN)/python $(ARGS) || status=1; done; exit $$status

soak: $(COMPILED) programs
ifdef MINUTES
	HYPOTHESIS_PROFILE=explore-briefly $(BIN)/python -m pytest --minutes=$(MINUTES) --forks=$(WORKERS) -m "soak or hypothesis" $(ARGS)
else
	HYPOTHESIS_PROFILE=explore $(PYTEST) -m "soak or hypothesis" $(ARGS)
endif

conformance: programs
	PATH=$$PATH:$(abspath $(VENV))/programs/bin $(BIN)/python -m tests.conformance $(ARGS)

lint: $(STAMP)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .

types: $(STAMP)
	$(BIN)/mypy

layers: $(STAMP)
	$(BIN)/lint-imports .ci/layers.ini

docs: $(STAMP)
	$(BIN)/mkdocs build --strict --config-file .ci/mkdocs.yml

reference: $(STAMP)
	$(BIN)/python -m tests.docs.generate docs

transcripts: $(COMPILED)
	KUBE_ACTORS_REWRITE=1 $(PYTEST) tests/*/test_transcripts.py

bench-smoke: $(STAMP)
	@for each in $(BENCHMARKS); do echo "== $$each --smoke"; $(BIN)/python -m $$each --smoke || exit 1; done

bench: $(STAMP)
	@for each in $(BENCHMARKS); do echo "== $$each"; $(BIN)/python -m $$each || exit 1; done

check: lint types layers bench-smoke

clean:
	rm -rf $(VENV) build dist *.egg-info .pytest_cache .mypy_cache .ruff_cache .hypothesis
