# The commands of this project; CMake does the work (CMakePresets.json).
.DEFAULT_GOAL := help
.PHONY: help deps build all dev demo demo-cluster demo-beam demo-durable check test test-aarch64 test-newer-otp chaos benchmark benchmark-cluster benchmark-beam benchmark-durable fuzz format lint exports clean
export JOBS ?= $(shell nproc)
PRESETS := release asan tsan fuzz
SECONDS ?= 60
PREFIX ?= /usr/local

help: ## Show these commands
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-17s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

deps: ## Install the Debian packages that building and testing need
	@scripts/deps.sh test

build: ## Build the libraries, the programs and the examples under build/release/
	@scripts/deps.sh build
	@TARGET=programs scripts/build.sh release

all: deps build test ## deps, build and test

dev: build ## Build, and start a session of mesh shell with a node name
	@build/release/mesh shell --sname dev --cookie mesh

demo: ## Install what is missing, build, and run the demo
	@scripts/demo.sh

demo-cluster: ## The same for a cluster: a node is killed, one is drained, one joins
	@scripts/demo-cluster.sh

demo-beam: ## The same for two Elixir and two C nodes: one of each kind is killed
	@scripts/demo-beam.sh

demo-durable: ## Kill a program with accounts ten times: what it has answered is saved
	@scripts/demo-durable.sh

check: ## What to run before a commit: format, names, new code by clang-tidy, and the unit tests of one preset
	@scripts/deps.sh test
	@scripts/check.sh

test: ## Install what is missing, build, and run every test
	@scripts/test.sh $(PRESETS)

test-aarch64: ## Build for aarch64 and run the unit tests under qemu
	@scripts/test-aarch64.sh

test-newer-otp: ## Run the tests that drive a BEAM against Debian 13's Erlang and Elixir
	@scripts/test-newer-otp.sh

.PHONY: test-fresh
test-fresh: ## Run the README's commands in a minimal Debian 12 and 13; RELEASES=trixie for one
	@scripts/test-fresh.sh $(RELEASES)

.PHONY: test-browser
test-browser: ## Open the dashboard in a browser, and look for what it has to show
	@scripts/test-browser.sh

chaos: ## Break clusters of real nodes for half an hour, and check what is promised
	@scripts/chaos.sh
	@scripts/seeds.sh

benchmark: ## Install what is missing, build, and measure
	@scripts/benchmark.sh

benchmark-cluster: ## The same for calls between nodes
	@scripts/benchmark.sh --suite cluster

benchmark-beam: ## The same between C and a BEAM
	@scripts/benchmark.sh --suite beam

benchmark-durable: ## The same for answers that wait until their state is saved
	@scripts/benchmark.sh --suite durable

fuzz: ## Fuzz every decoder for SECONDS=60 seconds each
	@scripts/deps.sh test
	@scripts/build.sh fuzz
	@scripts/fuzz.sh $(SECONDS)

format: ## Rewrite the C and C++ files in the project's format
	@scripts/deps.sh test
	@scripts/format.sh

lint: ## Check the format, the code (clang-tidy) and the scripts (shellcheck)
	@scripts/deps.sh test
	@scripts/lint.sh

exports: ## Write the list of exported symbols anew, after the API has changed
	@scripts/deps.sh build
	@TARGET=programs scripts/build.sh release
	@scripts/exports.sh write build/release/libmesh.so

.PHONY: install uninstall deb
install: ## Install what build has built, under PREFIX=/usr/local
	@PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" scripts/install.sh install build/release

uninstall: ## Remove what install has put under PREFIX
	@PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" scripts/install.sh uninstall

deb: ## Make the Debian packages libmesh0, libmesh-dev and mesh, in build/deb/
	@scripts/deps.sh packages
	@TARGET=programs scripts/build.sh release
	@scripts/deb.sh build/release build/deb

.PHONY: docs
docs: ## Build the site of the documents, with a reference of the library, in build/docs/
	@scripts/deps.sh docs
	@scripts/docs.sh

clean: ## Remove everything that was built
	rm -rf build
