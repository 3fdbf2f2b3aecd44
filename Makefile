# What a developer does here. `make` alone lists it; everything needs only Python 3.11 or newer on the machine.

PYTHON ?= python3
BIN := .venv/bin
# Each target installs only what it needs. A stamp file records each installation.
WITH_ROTA := .venv/.installed-rota
WITH_DASHBOARD := .venv/.installed-dashboard
WITH_GUESTBOOK := .venv/.installed-guestbook
WITH_TEST := .venv/.installed-test
WITH_SLOW := .venv/.installed-slow
WITH_STATIC := .venv/.installed-static
WITH_DOCS := .venv/.installed-docs
INSTALLED := .venv/.installed-dev
INCLUDED_dev := $(WITH_TEST) $(WITH_SLOW) $(WITH_STATIC) $(WITH_DOCS)
# The versions to install. `make LOCK=` takes the newest ones in a new .venv.
LOCK ?= constraints.txt
MERMAID := docs/assets/mermaid.min.js
TYPED := tests/typed/correct.py

PIP := $(BIN)/python -m pip install --quiet --disable-pip-version-check $(addprefix --constraint ,$(LOCK))
# Dependency groups need pip 25.1. `--editable .` makes the groups' `rota[...]` mean this checkout.
install_group = $(PIP) 'pip>=25.1' && $(PIP) --editable . --group $(1)

# A test process for each of up to two processors, and spare ones, for tests mostly wait. Each starts servers of its own.
SPARE := 2
test-slow test-full: SPARE := 3
WORKERS ?= $(shell $(PYTHON) -c 'import os; print(min(2, os.cpu_count() or 1) + $(SPARE))')
# With its plugins loaded automatically, pytest would also rewrite the asserts of all of Rota and Hypothesis in each process.
PLUGINS := --disable-plugin-autoload -p xdist -p timeout -p rota.testing.pytest_plugin
# Compiling first spares each test process that work.
PYTEST = $(BIN)/python -m compileall -q -j0 src && $(BIN)/python -m pytest $(PLUGINS) --numprocesses $(WORKERS) --dist worksteal --durations 20

.DEFAULT_GOAL := help
.PHONY: help docs reference setup demo dashboard guestbook test test-slow test-full new-user celery-suite mutate scores static lock bench bench-all clean

help: ## list what can be made
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-12s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

setup: $(INSTALLED) ## make .venv with Rota and all that its development needs

demo: $(WITH_ROTA) ## watch a worker run jobs
	@$(BIN)/rota demo

dashboard: $(WITH_DASHBOARD) ## run a sample shop with the web dashboard in front of it
	@$(BIN)/rota dashboard --demo

guestbook: $(WITH_GUESTBOOK) ## serve the guestbook of examples/, with an embedded worker that sends its mail
	@$(BIN)/python -m examples.guestbook

test: $(WITH_TEST) ## run the quick tests, which need only Python and PyPI
	@$(PYTEST) -m "not slow"

test-slow: $(WITH_SLOW) ## run the slow tests; some fetch programs from Debian and conda-forge
	@$(PYTEST) -m slow

test-full: $(WITH_SLOW) ## run all three tiers, as a release needs
	@$(PYTEST) --full

NEW_USER_PYTHON ?= 3.14
new-user: $(WITH_SLOW) ## run `make demo test` on a copy of the last commit, without git or root, on NEW_USER_PYTHON
	@PYTHONPATH=tests $(BIN)/python -m support.new_user $(NEW_USER_PYTHON)

celery-suite: $(WITH_SLOW) ## run Celery's integration suite on Rota and on Valkey; see `make celery-suite ARGS=--help`
	@PYTHONPATH=tests $(BIN)/python -m celery_backend.suite $(ARGS)

mutate: $(WITH_TEST) ## plant bugs in a copy of src/ and list those that the cheap tests miss; see `make mutate ARGS=--help`
	@PYTHONPATH=tests $(BIN)/python -m mutation $(ARGS)

scores: $(WITH_TEST) ## record the scores of the simulation's random deployments, and list those that fell (about a minute)
	@PYTHONPATH=tests $(BIN)/python -m simulation.deployments

static: $(WITH_STATIC) ## check format, types and layers
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy
	$(BIN)/pyright --pythonpath $(BIN)/python $(TYPED)
	$(BIN)/lint-imports --no-logo --no-cache

docs: $(WITH_DOCS) $(MERMAID) ## build the documentation site into site/; a broken link fails the build
	$(BIN)/zensical build --strict --clean

reference: $(WITH_DOCS) ## regenerate the manual's pages and tables that come from the code, the changelog and the benchmarks
	$(BIN)/python docs/generate

lock: ## update constraints.txt after a change of dependencies; `make lock UPGRADE=1` takes the newest versions
	@test -x $(BIN)/python || $(PYTHON) -m venv .venv
	@test -x $(BIN)/uv || $(BIN)/python -m pip install --quiet uv
	echo '--editable .' | $(BIN)/uv --system-certs pip compile --quiet --universal --python-version 3.11 --group dev --no-emit-package rota \
	  --no-annotate --custom-compile-command 'make lock' $(if $(UPGRADE),--upgrade) --output-file constraints.txt -

bench: $(INSTALLED) ## measure Rota, its limits and its peers, and update the published figures (about ten minutes)
	@$(BIN)/python -m bench

bench-all: $(INSTALLED) ## the same, and all other measures
	@$(BIN)/python -m bench --all

clean: ## remove what was made here, .venv included
	rm -rf .venv .bench .pgbouncer .prometheus .nginx .chromium .redis .celery .django .python .wine .postgres build dist site .cache $(MERMAID) .pytest_cache .mypy_cache .ruff_cache .hypothesis .import_linter_cache
	find . -name __pycache__ -prune -exec rm -rf {} +

# The site serves its own copy of Mermaid, in the major version that the theme expects.
$(MERMAID): | $(WITH_DOCS)
	mkdir -p build $(@D)
	tar -xzf "build/$$($(BIN)/npm pack --silent --pack-destination build mermaid@12)" -C $(@D) --strip-components 2 package/dist/$(@F)

$(WITH_ROTA): pyproject.toml $(LOCK)
	@command -v $(PYTHON) >/dev/null || { echo "There is no $(PYTHON) here. Name yours: make PYTHON=/path/to/python3.11"; exit 1; }
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || \
	  { echo "Rota needs Python 3.11 or newer, and $(PYTHON) is $$($(PYTHON) -V). Name another: make PYTHON=python3.12"; exit 1; }
	@test -x $(BIN)/python || $(PYTHON) -m venv .venv
	$(PIP) --editable .
	@touch $@

$(WITH_DASHBOARD): $(WITH_ROTA)
	$(PIP) --editable '.[dashboard,metrics]'
	@touch $@

$(WITH_GUESTBOOK) $(WITH_TEST) $(WITH_SLOW) $(WITH_STATIC) $(WITH_DOCS) $(INSTALLED): .venv/.installed-%: $(WITH_ROTA)
	$(call install_group,$*)
	@touch $@ $(INCLUDED_$*)
