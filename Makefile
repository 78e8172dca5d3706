# Veil. `make demo` shows the whole thing on this machine; `make test` proves it.
SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
PYTHON ?= $(shell packaging/find-python)
VENV := .venv
BIN := $(VENV)/bin
SUDO := $(shell [ "$$(id -u)" = 0 ] || echo sudo)
# Where it is set, each of some thousand processes compiles anew what it imports: six seconds for a node.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help

.PHONY: help
help: ## this list
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  make %-16s %s\n", $$1, $$2}'

# ------------------------------------------------------------------ set-up
.PHONY: setup
setup: .setup/debian .setup/venv .setup/npm ## install what is missing (Debian packages, npm packages, .venv)

.setup:
	@mkdir -p $@

# Without root it goes on with the packages that are there, but not in CI.
.setup/debian: packaging/debian.txt packaging/install-debian | .setup
	@SUDO="$(SUDO)" packaging/install-debian packaging/debian.txt && touch $@ || [ "$$?$${CI:-}" = 77 ]

.setup/venv: requirements.txt packaging/uv.txt pyproject.toml | .setup .setup/debian
	@echo "==> Python environment in $(VENV)"
	@[ -x $(BIN)/python ] || $(PYTHON) -m venv $(VENV)
	@packaging/install-python $(BIN)
	@$(BIN)/pip install --quiet --disable-pip-version-check --no-deps --no-build-isolation --editable .
	@touch $@

.setup/npm: contracts/package.json contracts/package-lock.json | .setup
	@echo "==> npm packages (solc, OpenZeppelin, anvil, forge) in contracts/node_modules"
	@cd contracts && npm install --no-save --ignore-scripts --no-fund --no-audit --loglevel=error
	@touch $@

# ------------------------------------------------------------------ seeing it
DEV_DIR ?= $(HOME)/.veil/dev
RUNTIME ?= containerd

.PHONY: demo
demo: setup ## a 3-node cluster on this machine, a workload placed under encryption, and what happened
	@PATH="$(CURDIR)/$(BIN):$$PATH" packaging/demo --dir "$(DEV_DIR)" --runtime "$(RUNTIME)"

# ------------------------------------------------------------------ proving it
PYTEST := $(BIN)/python -m pytest -q
# Its parts, and the tools that it installs for each, are in tests/suite/parts.py.
SUITE := $(BIN)/python -m tests.suite
# For the soaks: a fresh seed, unless SEED= replays one.
FRESH = export SEED=$${SEED:-$$((RANDOM << 15 | RANDOM))}; echo "SEED=$$SEED";

.PHONY: test test-rest test-all soak-seeds lint unit integration e2e test-upgrade storms
test: setup ## lint, types, the unit tests, and one real path through everything (five minutes at most)
	@$(SUITE) quick

test-rest: setup ## what `make test-all` adds to that: long simulations, each part against the real thing, clusters, upgrades
	@$(SUITE) rest

test-all: setup ## every test but the slow proofs below (50 minutes at most; root, Go and micromamba)
	@$(SUITE) quick rest

soak-seeds: setup ## the same with a fresh seed (SEED= replays)
	@$(FRESH) $(SUITE) quick rest

lint: setup ## ruff, mypy strict, the layers, reasons for banned names, bounds of durations
	@$(BIN)/ruff check .
	@$(BIN)/ruff format --check .
	@$(BIN)/mypy
	@$(BIN)/lint-imports --no-logo 2>/dev/null || $(BIN)/lint-imports
	@! grep -rnE --include='*.py' '\.is_(global|private|reserved|site_local)\b' veil controllers \
		|| { echo 'import the functions of veil.outbound.inside: it alone defines which addresses are inside'; exit 1; }
	@$(BIN)/pytest -q -p no:cacheprovider tests/unit/test_bans.py tests/unit/wire/test_durations.py

unit: setup ## all logic in virtual time, long simulations too
	@$(SUITE) unit long

integration: setup ## each part against the real thing: anvil, libp2p, Concrete, containerd, kubectl
	@$(SUITE) integration

# $(call CONDA,folder,packages). What a failed try leaves would pass for the tool, or hinder the next try.
CONDA = micromamba create --quiet --yes --prefix $(1) --channel conda-forge $(2) || { rm -rf $(1); exit 1; }

# Copies are tested with a current restic beside that of Debian, and against a real S3 server.
.setup/restic/bin/restic: | .setup
	@$(call CONDA,.setup/restic,restic=0.18.1)

.setup/minio/bin/minio: | .setup
	@$(call CONDA,.setup/minio,minio-server=2025.01.20.14.49.07)

# Signed images are tested with signatures that the real cosign makes.
.setup/cosign/bin/cosign: | .setup
	@echo "==> cosign in .setup/cosign"
	@$(call CONDA,.setup/cosign,cosign=3.0.4)

# What Veil makes of a kustomization is compared with what kustomize makes of it.
.setup/kustomize/bin/kustomize: | .setup
	@echo "==> kustomize in .setup/kustomize"
	@$(call CONDA,.setup/kustomize,kustomize=5.8.1)

FORGE := node_modules/@foundry-rs/forge-linux-amd64/bin
.PHONY: test-contracts
test-contracts: setup .setup/slither ## fuzz and invariants (forge), the storage layout, slither: offline once set up (ten minutes)
	@cd contracts && made=$$(mktemp -d) && node build.js --out $$made && diff -r artifacts $$made && rm -r $$made
	@cd contracts && node layout.js
	@cd contracts && $(FORGE)/forge test
	@cd contracts && PATH="$$PWD/$(FORGE):$(CURDIR)/.slither/bin:$$PATH" slither . --config-file slither.json

# Without three detectors: dates here are days apart, assembly is a slot and a log, and an immutable is written as a constant is.
# An environment of its own: slither needs a web3 before 8.
.setup/slither: contracts/slither.txt | .setup
	@echo "==> slither in .slither"
	@[ -x .slither/bin/python ] || $(PYTHON) -m venv .slither
	@.slither/bin/pip install --quiet --disable-pip-version-check --require-hashes --no-deps -r contracts/slither.txt
	@touch $@

# dockerd is taken out of its package and run by the tests alone: nothing is installed, no service of the machine is touched.
.PHONY: test-docker
test-docker: setup .setup/dockerd ## the docker runtime against a dockerd of its own, or VEIL_DOCKER_SOCKET (fetches Debian's docker.io, 36 MB; root)
	@VEIL_TEST_DOCKERD="$(CURDIR)/.setup/dockerd/usr/sbin" $(PYTEST) tests/integration/runtime -k docker

.setup/dockerd: | .setup
	@echo "==> dockerd in $@"
	@if command -v dockerd >/dev/null; then mkdir -p $@; else cd .setup && rm -f docker.io_*.deb && apt-get download -qq docker.io && \
		dpkg -x docker.io_*.deb dockerd.new && rm docker.io_*.deb && mv dockerd.new dockerd; fi

# Built by Go, in two steps: `modules` downloads, and the compiler then finds everything in Go's cache and waits for no server.
GO_PACKAGES_geth := github.com/ethereum/go-ethereum/cmd/geth@v1.17.10
GO_PACKAGES_containerd := $(patsubst %,github.com/containerd/containerd/v2/cmd/%@v2.4.2,containerd containerd-shim-runc-v2)
GO_PACKAGES_kube-router := github.com/cloudnativelabs/kube-router/v2/cmd/kube-router@v2.1.0

# With -n Go compiles nothing. It prints what it would run, and an error last.
.setup/%/modules:
	@command -v go >/dev/null || { echo "Go is not installed, and it builds $*: see https://go.dev/doc/install" >&2; exit 1; }
	@echo "==> Go modules of $*"
	@mkdir -p $(@D) && go install -n -pgo=off $(GO_PACKAGES_$*) 2>$@.log || { grep -v '^go: downloading' $@.log >&2; exit 1; }
	@rm $@.log && touch $@

# These flags leave out what takes the compiler longest; no test measures the programs' speed.
GO_INSTALL = @echo "==> $(@F) in $(@D)"; \
	GOPROXY="file://$$(go env GOMODCACHE)/cache/download,$$(go env GOPROXY)" GOBIN="$(CURDIR)/$(@D)" \
	go install -pgo=off -gcflags='all=-l -dwarf=false' -ldflags='-s -w'
GETH := .setup/geth/bin/geth
CONTAINERD := .setup/containerd/bin
CONTAINERD_PROGRAMS := $(CONTAINERD)/containerd $(CONTAINERD)/containerd-shim-runc-v2

$(GETH): | .setup/geth/modules
	$(GO_INSTALL) $(GO_PACKAGES_geth)

$(CONTAINERD_PROGRAMS): | .setup/containerd/modules
	$(GO_INSTALL) $(GO_PACKAGES_containerd)

.PHONY: test-geth
test-geth: setup $(GETH) ## the chain's conformance suite, the released registries' upgrade and the organisations' story on geth (Go builds it first; root)
	@VEIL_TEST_GETH=yes $(PYTEST) --timeout 600 -n 3 tests/integration/geth tests/upgrade/test_released_registry.py
	@VEIL_TEST_GETH=yes $(PYTEST) -s tests/organisations/test_organisations.py

.PHONY: test-containerd
test-containerd: setup $(CONTAINERD_PROGRAMS) ## the runtime's whole suite with containerd 2.4 (Go builds it first; root)
	@VEIL_TEST_CONTAINERD="$(CURDIR)/$(CONTAINERD)" $(PYTEST) tests/integration/runtime

.PHONY: test-gvisor
test-gvisor: setup .setup/runsc ## the containerd runtime's whole suite with gVisor in runc's place (fetches Debian's runsc, 6 MB; root)
	@VEIL_TEST_GVISOR=1 $(PYTEST) tests/integration/runtime -k gvisor

.setup/runsc: | .setup
	@echo "==> runsc in $@"
	@if command -v runsc >/dev/null; then mkdir -p $@; else cd .setup && rm -f runsc_*.deb && apt-get download -qq runsc && \
		dpkg -x runsc_*.deb runsc.new && rm runsc_*.deb && mv runsc.new runsc; fi

# Under the keys of a single dealer, then under those of 2 to 5.
SOAK_FHE_KEYS ?= dealer joint
SOAK_FHE_dealer := sizes malformed flooded top
SOAK_FHE_joint := sizes malformed flooded top

.PHONY: soak-fhe soak-fhe-released soak-fhe-dealer soak-fhe-joint bench-joint
soak-fhe: $(SOAK_FHE_KEYS:%=soak-fhe-%) ## every circuit 30 times on real ciphertexts, every malformed digit (an hour; SOAK_FHE_KEYS=dealer or joint: half)

soak-fhe-released: setup ## every circuit gives the bytes of the compiled one, in epochs of every release (half an hour)
	@SOAK_FHE_CASES=1 $(PYTEST) tests/upgrade/test_released_circuits.py

soak-fhe-dealer soak-fhe-joint: soak-fhe-%: setup
	@$(FRESH) SOAK_FHE_CASES=30 SOAK_FHE_KEYS=$* nice $(PYTEST) -s $(SOAK_FHE_$*:%=tests/integration/fhe/test_%.py)

bench-joint: setup ## one run of 2 to 5 dealers in one process; evaluation under their keys beside a single dealer's (ten minutes)
	@$(BIN)/python -m bench.joint

.PHONY: soak-chain
soak-chain: setup ## reorgs of every depth, pauses and bad endpoints against a fresh replay (30 seeds from SEED=); every client in every case
	@$(FRESH) STORM_SEEDS=$${STORM_SEEDS:-$$(seq -s, $$SEED $$((SEED + 29)))} $(PYTEST) -s tests/integration/chain/test_storms.py \
		tests/integration/chain/test_conformance.py

.PHONY: soak-rounds
soak-rounds: setup ## thousands of histories of placement rounds, in virtual time (half an hour; SEED= replays, HISTORIES= fewer)
	@$(FRESH) VEIL_SIM_SEED=$$SEED VEIL_SIM_HISTORIES=$${HISTORIES:-3000} nice $(PYTEST) -s --timeout 0 \
		tests/unit/placement/histories/test_simulated.py tests/unit/placement/histories/test_liars.py \
		tests/unit/placement/histories/test_bindings.py tests/unit/placement/histories/test_marks.py tests/unit/placement/histories/test_rotation.py \
		tests/unit/placement/histories/test_groups.py tests/unit/placement/histories/test_trials.py tests/unit/placement/histories/test_apart.py \
		tests/unit/placement/lying/test_gains.py tests/unit/placement/takeovers/test_faults.py

.PHONY: soak-waiting
soak-waiting: setup ## 16 nodes, 100 placements a day and five replicas that fit nowhere, in virtual time (minutes for each day; DAYS= more)
	@VEIL_SIM_HOURS=$$((24 * $${DAYS:-2})) nice $(PYTEST) -s --timeout 0 tests/unit/placement/histories/test_waiting.py -k sixteen_nodes

.PHONY: test-install
test-install: setup ## the wheel in fresh environments of Python 3.11 to 3.13: what it takes, and a node without Concrete (a quarter of an hour)
	@$(PYTEST) -s tests/install

.PHONY: test-interop
test-interop: setup .setup/interop ## js-libp2p joins, pings and asks, both ways; Hardhat's node is a chain (350 MB from npm)
	@$(PYTEST) tests/interop

# Twice: npm leaves out the parts of Hardhat for which the Node that it runs on is too old, and the first time brings Node 22.
.setup/interop: tests/interop/package.json tests/interop/package-lock.json | .setup
	@cd tests/interop && install="npm install --no-save --ignore-scripts --no-fund --no-audit --loglevel=error" && \
		$$install && PATH="$$(echo "$$PWD"/node_modules/node-linux-*/bin):$$PATH" $$install
	@touch $@

.PHONY: bench-mesh soak-mesh
bench-mesh: setup ## who is alive, 30 nodes beside 30 agents of HashiCorp's serf (five minutes; root)
	@command -v serf >/dev/null || DEBIAN_FRONTEND=noninteractive $(SUDO) apt-get install -y -qq --no-install-recommends serf >/dev/null
	@$(SUDO) $(CURDIR)/$(BIN)/python -m bench.mesh --nodes 30 --beside serf

SOAK_MESH_MINUTES ?= 60
SOAK_MESH_LOSS ?= 10
soak-mesh: setup ## 10 nodes for an hour at 10 % packet loss; reports false deaths and leaks (root)
	@$(SUDO) unshare --net $(CURDIR)/$(BIN)/python -m bench.mesh.soak --minutes $(SOAK_MESH_MINUTES) --loss $(SOAK_MESH_LOSS)

.PHONY: bench-services
bench-services: setup .setup/wireguard-go ## connections between instances of two nodes, by name, beside wireguard-go (two minutes; root)
	@PATH="$(CURDIR)/.setup/wireguard-go/usr/bin:$$PATH" $(BIN)/python -m bench.services --beside wireguard

.PHONY: bench-services-lost
bench-services-lost: setup ## a thousand new connections while an instance, a node, a cable or the process that carries fails (a minute; root)
	@$(BIN)/python -m bench.services_lost $${SEED:+--seed $$SEED}

.setup/wireguard-go: | .setup
	@echo "==> wireguard-go in $@"
	@if command -v wireguard-go >/dev/null; then mkdir -p $@; else cd .setup && rm -f wireguard-go_*.deb && \
		apt-get download -qq wireguard-go && dpkg -x wireguard-go_*.deb wireguard-go.new && rm wireguard-go_*.deb && \
		mv wireguard-go.new wireguard-go; fi

.PHONY: bench-isolation
bench-isolation: setup ## whether connections slip through while the firewall's rules change, and how long 1,000 instances' take (a minute; root)
	@$(BIN)/python -m bench.isolation

.PHONY: bench-apply
bench-apply: setup .setup/dockerd .setup/kubernetes ## from `veil apply` to running, beside Kubernetes and Docker Swarm; memory at rest (20 minutes; OPTIONS=; root)
	@VEIL_TEST_DOCKERD="$(CURDIR)/.setup/dockerd/usr/sbin" $(BIN)/python -m bench.apply --beside kubernetes swarm $(OPTIONS)

.setup/kubernetes: | .setup
	@echo "==> Kubernetes, etcd and CoreDNS in $@"
	@command -v micromamba >/dev/null || { echo "micromamba is not installed, and it fetches Kubernetes from conda-forge" >&2; exit 1; }
	@$(call CONDA,$@,kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 coredns=1.8.4)

# The test cluster's network enforces no NetworkPolicy by itself.
.setup/enforcer: bench/kubernetes/enforcer.txt | .setup .setup/kube-router/bin/kube-router
	@SUDO="$(SUDO)" packaging/install-debian $<
	@touch $@

.setup/kube-router/bin/kube-router: | .setup/kube-router/modules
	$(GO_INSTALL) $(GO_PACKAGES_kube-router)

.PHONY: test-kubernetes
test-kubernetes: setup .setup/kubernetes .setup/clients .setup/enforcer .setup/capture image ## a real Kubernetes of two machines as one member: its parts, then the stories (root)
	@$(PYTEST) tests/kubernetes --ignore tests/kubernetes/stories
	@$(PYTEST) -s tests/kubernetes/stories

.setup/capture: tests/kubernetes/stories/tools.txt | .setup
	@SUDO="$(SUDO)" packaging/install-debian $<
	@touch $@

.PHONY: soak-runtime
soak-runtime: setup ## 500 instances wanted at random for 5 minutes while everything under them is killed; all orders of kills
	@$(FRESH) SOAK_RUNTIME_S=300 SOAK_RUNTIME_INSTANCES=500 SOAK_RUNTIME_ORDERS=24 nice $(PYTEST) -s \
		tests/integration/agent/test_soak.py tests/integration/agent/test_kill_orders.py

e2e: setup ## a whole cluster, and machines that become members by the manual alone
	@$(SUITE) smoke e2e

# Helm comes from conda-forge, where micromamba is; Debian has none.
.setup/clients: tests/e2e/clients/requirements.txt | .setup
	@echo "==> Helm, and Kubernetes' client for Python, in $@"
	@$(BIN)/pip install --quiet --disable-pip-version-check --require-hashes --no-deps --no-compile --upgrade --target $@ -r $< || \
		{ rm -rf $@; exit 1; }
	@command -v helm >/dev/null || micromamba create --quiet --yes --prefix $@/helm --channel conda-forge kubernetes-helm=4.2.0 || \
		{ rm -rf $@; exit 1; }
	@touch $@

.PHONY: test-channel
test-channel: setup ## a cluster with a state channel on a chain of slow blocks (two minutes)
	@VEIL_TEST_CHANNEL=yes $(PYTEST) tests/e2e/test_channel.py

# What the console is tested with: a browser, what drives it, and what checks pages for everybody.
.setup/browser: packaging/browser.txt tests/browser/requirements.txt tests/browser/package-lock.json | .setup
	@SUDO="$(SUDO)" packaging/install-debian packaging/browser.txt
	@echo "==> Playwright and axe"
	@$(BIN)/pip install --quiet --disable-pip-version-check --require-hashes --no-deps -r tests/browser/requirements.txt
	@mkdir -p .setup/axe && cp tests/browser/package*.json .setup/axe && cd .setup/axe && \
		npm install --no-save --ignore-scripts --no-fund --no-audit --loglevel=error
	@touch $@

.PHONY: test-organisations
test-organisations: setup ## by the manual alone: three machines found a cluster, hold joint ceremonies, and all that follows (up to half an hour; root)
	@$(PYTEST) -s tests/organisations/test_organisations.py

.PHONY: test-nat
test-nat: setup ## three organisations that others cannot simply dial: a router, a firewall, IPv6 alone (a minute; root)
	@$(PYTEST) tests/organisations/test_behind_nat.py

# It needs the repository's history: a shallow clone has to get it first (`git fetch --unshallow`).
test-upgrade: setup ## a cluster of each released version, opened and gone on with by this one (a quarter of an hour)
	@VEIL_TEST_EVERY_RELEASE=yes $(PYTEST) -n 2 --dist loadgroup tests/upgrade

.PHONY: test-side-by-side
test-side-by-side: setup ## nodes of the last release beside present ones, in each order of updates (ten minutes; RELEASE= an earlier one)
	@VEIL_TEST_SIDE_BY_SIDE=yes $(PYTEST) tests/upgrade/test_side_by_side.py

storms: setup ## random faults under a cluster for less than three minutes, judged by what runs (SEED= gives others; root)
	@$(SUITE) storms

.PHONY: fire
fire: setup ## nodes with data are lost, and PostgreSQL runs elsewhere on its last copy (five minutes; root)
	@SUDO="$(SUDO)" packaging/install-debian tests/fire/debian.txt
	@$(BIN)/python -m pytest -s tests/fire

.PHONY: soak-steps
soak-steps: setup .setup/clients .setup/kubernetes ## 200 ordinary steps at random lose no data, on Veil and on Kubernetes (a quarter of an hour; SEED= replays, LEGS=; root)
	@$(FRESH) export LEGS=$${LEGS:-5} LEG_STEPS=10; \
		$(PYTEST) -s tests/e2e/data/steps && $(PYTEST) -s tests/kubernetes/test_steps.py

.PHONY: soak-storms
soak-storms: setup ## the same with four organisations for an hour (MINUTES=, SEED= replays; root)
	@$(FRESH) STORM_MINUTES=$${MINUTES:-60} nice $(PYTEST) -s tests/storms/test_storm.py

# ------------------------------------------------------------------ building it
.PHONY: contracts docs protobuf format
contracts: setup ## compile the contracts and write their reference; both are committed and reproducible
	@cd contracts && node build.js
	@$(BIN)/python contracts/reference.py

docs: setup ## write the reference pages that are made from the code
	@$(BIN)/python -m docs.reference.generate

protobuf: ## write the table by which the API decodes Kubernetes' protobuf, and its examples (Go)
	@cd packaging/protobuf && go run . $(CURDIR)/veil/manifest/fates/messages.json $(CURDIR)/tests/unit/api/kubernetes/protobuf_examples.json

.PHONY: image
image: setup .setup/image-tools ## Veil's image for Kubernetes, as an OCI layout in dist/image (BASE= an image of Debian 12; root)
	@$(SUDO) env BASE="$(BASE)" packaging/image/build dist/image

.setup/image-tools: packaging/image/tools.txt | .setup
	@SUDO="$(SUDO)" packaging/install-debian $<
	@touch $@

format: setup ## put the sources into the house's shape
	@$(BIN)/ruff check --fix -q . ; $(BIN)/ruff format -q .
