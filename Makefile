# The commands of this project; CMake does the work (CMakePresets.json).
.DEFAULT_GOAL := help
.PHONY: help deps build all dev demo demo-cluster demo-beam demo-durable demo-chat demo-agent check test test-aarch64 test-newer-otp chaos benchmark benchmark-cluster benchmark-beam benchmark-durable benchmark-conditions benchmark-gateway benchmark-savina fuzz format lint exports clean
export JOBS ?= $(shell nproc)
SECONDS ?= 60
DURATION ?= 2h
PREFIX ?= /usr/local

help: ## Show these commands
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-20s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

deps: ## Install the Debian packages that build and test need; other commands install their own
	@scripts/deps.sh test

build: ## Build what is installed, and the examples, under build/release/
	@scripts/deps.sh build
	@TARGET=programs scripts/build.sh release

all: deps build test ## deps, build and test

dev: build ## Build, and start a session of mesh shell with a node name
	@build/release/mesh shell --sname dev@localhost

demo: ## Install missing packages, build, and show a word count and a cluster of three nodes
	@scripts/demo/tour.sh

demo-cluster: ## Run the cluster demo: a node is killed, one is drained, one joins, a handler segfaults
	@scripts/demo/cluster.sh

demo-beam: ## Run the demo with two Elixir and two C nodes: one of each kind is killed
	@scripts/demo/beam.sh

demo-durable: ## Kill a bank ten times, and check that no acknowledged deposit is lost
	@scripts/demo/durable.sh

demo-chat: ## Run chat rooms for browsers, and print their address
	@scripts/demo/chat.sh

demo-agent: ## Run a chat agent on a stand-in model, or on AGENT_URL=… AGENT_MODEL=… AGENT_KEY_FILE=…
	@scripts/demo/agent.sh

check: ## Run the pre-commit checks: format, layers, names, clang-tidy on new code, unit tests
	@scripts/deps.sh test-all
	@scripts/check/commit.sh

test: ## Run the quick tests, under ASan and UBSan; TESTS=REGEX selects among all tests
	@scripts/test.sh quick

.PHONY: test-all
test-all: ## Run the other tests too: threads, real clusters, PostgreSQL, the BEAM, the manual
	@scripts/test.sh all

.PHONY: coverage
coverage: ## Run the tests once, and report the lines of src/ that none of them reaches
	@scripts/test/coverage.sh

test-aarch64: ## Build for aarch64 and run the unit tests under qemu
	@scripts/test/aarch64.sh

test-newer-otp: ## Run the tests that drive a BEAM against Debian 13's Erlang and Elixir
	@scripts/test/newer-otp.sh

.PHONY: test-fresh
test-fresh: ## Run the README's commands and all tests in a minimal Debian 12 and 13; RELEASES=trixie for one
	@scripts/test/fresh.sh $(RELEASES)

.PHONY: test-deploy
test-deploy: ## Run the packages under systemd, the image, the dev container, the oldest tools and Kubernetes; PARTS=image for one
	@scripts/test/deploy.sh $(PARTS)

.PHONY: test-browser
test-browser: ## Test every screen of the dashboard in a browser
	@scripts/test/reap.sh scripts/test/browser.sh

.PHONY: test-clients
test-clients: ## Test the gateway with real clients from npm
	@scripts/test/reap.sh scripts/test/clients.sh

chaos: ## Inject faults into real clusters, and run the slow and long tests; about 110 minutes
	@scripts/test/chaos.sh

.PHONY: soak
soak: ## Run three nodes under steady load for DURATION=2h, and check that nothing keeps growing
	@scripts/test/soak.sh $(DURATION)

benchmark: ## Install missing packages, build, and run the local benchmarks
	@scripts/benchmark.sh

benchmark-cluster: ## Benchmark calls between nodes
	@scripts/benchmark.sh --suite cluster

benchmark-beam: ## Benchmark calls between C and a BEAM
	@scripts/benchmark.sh --suite beam

benchmark-durable: ## Benchmark calls to durable processes
	@scripts/benchmark.sh --suite durable

benchmark-conditions: ## Benchmark overload, a distant database and skewed ids
	@scripts/benchmark.sh --suite conditions

benchmark-gateway: ## Benchmark the CPU time of the HTTP server
	@scripts/benchmark.sh --suite gateway

benchmark-savina: ## Benchmark the Savina suite beside Erlang and CAF
	@scripts/benchmark.sh --suite savina

fuzz: ## Fuzz every decoder for SECONDS=60 seconds each
	@scripts/deps.sh test-all
	@scripts/build.sh fuzz
	@scripts/test/fuzz.sh $(SECONDS)

format: ## Rewrite the C and C++ files in the project's format
	@scripts/deps.sh lint
	@scripts/check/format.sh

lint: ## Run every linter: C, shell, Python, Elixir and JavaScript
	@scripts/deps.sh lint
	@scripts/check/lint.sh

exports: ## Regenerate the list of exported symbols after an API change
	@scripts/deps.sh build
	@TARGET=mesh_gateway scripts/build.sh release
	@scripts/check/exports.sh write build/release/libmesh.so
	@scripts/check/exports.sh write build/release/libmesh-gateway.so

.PHONY: install uninstall deb
install: ## Install the built files under PREFIX=/usr/local
	@PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" scripts/package/install.sh install build/release

uninstall: ## Remove the installed files from PREFIX
	@PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" scripts/package/install.sh uninstall

deb: ## Make the Debian packages libmesh1, libmesh-dev and mesh, in build/deb/
	@scripts/deps.sh packages
	@TARGET=programs scripts/build.sh release
	@scripts/package/deb.sh build/release build/deb

.PHONY: docs
docs: ## Build the documentation site and the API reference in build/docs/
	@scripts/deps.sh docs
	@scripts/docs/site.sh

.PHONY: docs-tables
docs-tables: ## Regenerate the tables of errors, hazards, findings, limits and log messages in docs/reference/
	@scripts/docs/tables.py write

clean: ## Remove everything that was built
	@rm -rf build/deploy 2>/dev/null || sudo rm -rf --one-file-system build/deploy build/fresh/packages
	rm -rf build
