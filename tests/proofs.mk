## Slow proofs
# test-all includes test-rest and test-slow, and test-closed-sites includes test-closed-sites-kubernetes.
PROOFS ?= $(filter-out test-rest test-slow test-closed-sites-kubernetes,$(filter test-% fire,$(TARGETS)))
proofs: ## every test-… target and fire in turn, also after a failure, and a table of the results (hours; PROOFS= names fewer; root)
	@tests/run-proofs $(PROOFS)

FORGE := node_modules/@foundry-rs/forge-linux-amd64/bin
# slither lacks three detectors: dates here are days apart, assembly is a slot and a log, and an immutable is written as a constant is.
test-contracts: setup .setup/slither ## fuzz and invariants (forge), the storage layout, slither: offline once set up (ten minutes)
	@cd contracts && made=$$(mktemp -d) && node build.js --out $$made && diff -r artifacts $$made && rm -r $$made
	@cd contracts && node layout.js
	@cd contracts && $(FORGE)/forge test
	@cd contracts && PATH="$$PWD/$(FORGE):$(CURDIR)/.slither/bin:$$PATH" slither . --config-file slither.json

test-geth: setup .setup/released $(GETH) ## the chain's conformance suite, the released registries' upgrade and the organisations' story on geth (Go builds it first; root)
	@VEIL_TEST_GETH=yes $(PYTEST) --timeout 600 -n 3 tests/integration/geth tests/upgrade/test_released_registry.py
	@VEIL_TEST_GETH=yes $(PYTEST) -s tests/organisations/test_organisations.py

test-members-chain: setup .setup/released $(GETH) $(COMETBFT) $(RELEASED_CHAIN) ## the members' chain: faults of four validators, recovery, an update, conformance (ten minutes; SEED= other faults; root)
	@$(PYTEST) -n 3 --dist loadfile tests/members_chain

test-channel: setup ## a cluster with a state channel on a chain of slow blocks (two minutes)
	@VEIL_TEST_CHANNEL=yes $(PYTEST) tests/e2e/test_channel.py

test-weekend: setup ## a standby channel in virtual time: three days with 2,000 changes, and 40 histories of short standstills (five minutes)
	@VEIL_TEST_STANDSTILLS=40 $(PYTEST) tests/unit/cluster/channel/standby/test_weekend.py

test-models: setup .setup/spin ## the standby channel's model with more writes and faults than in CI (ten minutes, 8 GB)
	@VEIL_TEST_MODELS=large $(PYTEST) -s --timeout 1800 tests/models

test-renewal: setup ## a cluster renews its keys three times by itself, with a dealer killed, while it places workloads (a quarter of an hour)
	@VEIL_TEST_RENEWAL=yes $(PYTEST) -s tests/e2e/placement/test_key_renewal.py

test-containerd: setup $(CONTAINERD_PROGRAMS) ## the runtime's whole suite with containerd 2.4 (Go builds it first; root)
	@VEIL_TEST_CONTAINERD="$(CURDIR)/$(CONTAINERD)" $(PYTEST) tests/integration/runtime

test-docker: setup .setup/dockerd ## the docker runtime against a dockerd of its own, or VEIL_DOCKER_SOCKET (fetches Debian's docker.io, 36 MB; root)
	@VEIL_TEST_DOCKERD="$(CURDIR)/.setup/dockerd/usr/sbin" $(PYTEST) tests/integration/runtime -k docker

test-sizes: setup ## the JVM, Node, Go, Python and PostgreSQL size themselves in a guest's container (installs Debian's; root)
	@SUDO="$(SUDO)" packaging/install-debian tests/integration/runtime/guests/tools.txt
	@VEIL_TEST_SIZES=yes $(PYTEST) tests/integration/runtime/guests/test_sizes.py

test-gvisor: setup .setup/runsc ## the containerd runtime's whole suite with gVisor in runc's place (fetches Debian's runsc, 6 MB; root)
	@VEIL_TEST_GVISOR=1 $(PYTEST) tests/integration/runtime -k gvisor

test-install: setup .setup/oidc ## the wheel in fresh environments: what it takes, a member that evaluates, and a node without Concrete (a quarter of an hour)
	@$(PYTEST) -s tests/install

test-processors: setup .setup/arm64 ## one digest under QEMU's Haswell, EPYC and Neoverse; an emulated arm64 node joins, takes a seat and wins a replica; the arm64 package builds and runs (half an hour, on an idle machine; root)
	@$(MAKE) --no-print-directory package ARCH=arm64
	@$(PYTEST) -s tests/processors

test-interop: setup .setup/interop ## js-libp2p joins, pings and asks, both ways; Hardhat's node is a chain (350 MB from npm)
	@$(PYTEST) tests/interop

test-dex: setup ## sign-in with Dex: browser, device code, several sessions, an outage, a deleted person (two minutes; DEX= the path of its program)
	@command -v "$(DEX)" >/dev/null || { echo "name the program of Dex (dexidp.io): make test-dex DEX=PATH" >&2; exit 1; }
	@DEX="$(DEX)" $(PYTEST) tests/oidc/test_dex.py

test-keycloak: setup .setup/keycloak ## sign-in with Keycloak: browser, device code, an outage, a new key, a disabled person (a few minutes; Java and Maven)
	@$(PYTEST) tests/oidc/test_keycloak.py

test-kubernetes: setup .setup/kubernetes .setup/clients .setup/enforcer .setup/capture image ## a real Kubernetes of two machines as one member: its parts, then the stories (root)
	@$(PYTEST) tests/kubernetes --ignore tests/kubernetes/stories --ignore tests/kubernetes/founded
	@$(PYTEST) -s tests/kubernetes/stories

test-closed-sites-kubernetes: setup .setup/kubernetes .setup/clients .setup/enforcer .setup/squid $(GETH) $(COMETBFT) image ## by its guide: a real Kubernetes joins a founded cluster, and runs a partner's replica, also through a proxy (ten minutes; root)
	@VEIL_CHAIN_PROGRAMS="$(CURDIR)/$(dir $(GETH)):$(CURDIR)/$(dir $(COMETBFT))" $(PYTEST) -s tests/kubernetes/founded

test-inside: setup .setup/kubernetes ## what a program sees of its Pod, and what happens next, on Veil and on a real Kubernetes; it writes the page of differences (ten minutes; SEED= other texts; root)
	@$(BIN)/python -m bench.inside --seed "$${SEED:-1}"

test-rules: setup .setup/kubernetes ## generated patches, applies, selectors, quantities, durations, JSONPath, read-backs and tables give what kubectl and a real API server give (three minutes; SEED= replays; root)
	@$(FRESH) PATH="$(CURDIR)/.setup/kubernetes/bin:$$PATH" ROUNDS=$${ROUNDS:-10} $(PYTEST) tests/integration/kube_rules tests/kube_rules

PAIR := .setup/kubernetes .setup/clients image
test-virtual-node: setup $(PAIR) .setup/enforcer .setup/programs/jupyterhub .setup/programs/dask-operator ## Veil as a node of a real Kubernetes: Pods, network, trust, faults, JupyterHub, Dask's operator (root)
	@$(PYTEST) tests/virtual_node --ignore tests/virtual_node/test_conformance.py

test-conformance: setup $(PAIR) .setup/conformance ## Kubernetes' 91 [sig-node] conformance tests with Veil as the only worker (a quarter of an hour; Go builds them first; FOCUS= some; root)
	@$(BIN)/python -m bench.virtual_node.conformance --focus "$${FOCUS:-}"

# It has no way out of the machine: the tests name images that do not exist, at public registries.
test-conformance-api: setup .setup/conformance ## Kubernetes' conformance tests of workloads and their volumes against Veil's own API (20 minutes; Go builds them first; FOCUS= some; root)
	@unshare --net sh -c 'ip link set lo up && exec "$$@"' sh $(BIN)/python -m bench.conformance.api --focus "$${FOCUS:-}"

PROGRAMS := $(patsubst tests/%.txt,.setup/%,$(wildcard tests/programs/*.txt)) .setup/programs/snakemake/wheels .setup/nextflow .setup/openjdk
test-programs: setup $(PROGRAMS) .setup/stern/bin/stern .setup/minio/bin/minio ## Nextflow, Snakemake, Airflow, stern and Dask drive a cluster (ten minutes; Java, Maven; root)
	@$(PYTEST) tests/programs

test-organisations: setup ## by the manual alone: three machines found a cluster, hold joint ceremonies, and all that follows (up to half an hour; root)
	@$(PYTEST) -s tests/organisations/test_organisations.py

test-package: setup .setup/released package-offline .setup/nspawn ## two builds are equal; fresh Debian machines without internet install, found, update and remove, also over the last release (three quarters of an hour; root)
	@packaging/veil_package/offline 12 amd64
	@$(BIN)/python -m tests.package.systems 13 released
	@$(PYTEST) -s tests/package

test-founding: setup package-offline .setup/nspawn ## by the manual alone: three organisations install the package, found a cluster, add a witness and a fourth, and expel one (a quarter of an hour; root)
	@$(BIN)/python -m tests.package.systems 13
	@$(PYTEST) -s tests/organisations/test_founding.py

CLOSED_SITES := package-offline .setup/nspawn .setup/squid
test-closed-sites: setup $(CLOSED_SITES) .setup/uses/flower .setup/uses/scikit-learn ## one founder has port 443 alone, and two only a Squid: they found, run the study, lose proxies and machines, and update (20 minutes, 18 GB of disk; root). Then test-closed-sites-kubernetes
	@SUDO="$(SUDO)" packaging/install-debian tests/fire/debian.txt
	@$(BIN)/python -m tests.package.systems 13 13-with-flower
	@$(PYTEST) -s tests/closed_sites
	@$(MAKE) --no-print-directory test-closed-sites-kubernetes

test-uses: setup .setup/torch .setup/cdi $(GETH) $(COMETBFT) .setup/uses/flower .setup/uses/scikit-learn ## by their guides, on founded clusters: a study with Flower, training with torchrun, GPUs, a node at the edge (an hour; root)
	@SUDO="$(SUDO)" packaging/install-debian tests/fire/debian.txt
	@VEIL_CHAIN_PROGRAMS="$(CURDIR)/$(dir $(GETH)):$(CURDIR)/$(dir $(COMETBFT))" $(PYTEST) -s tests/uses

test-guests: setup .setup/guests.tar .setup/configmap-reload/bin/configmap-reload .setup/opentofu ## Debian's PostgreSQL, Redis Cluster, nginx, gunicorn, Java, Node and Open MPI as guests on a founded cluster, and OpenTofu twice (15 minutes; root)
	@$(PYTEST) tests/guests

test-marked-words: setup ## a marked word in every field of every kind on a founded cluster, and what others read of them (five minutes; root)
	@VEIL_TEST_CLUSTER=founded $(PYTEST) tests/e2e/founded/test_marked_words.py

test-founded: setup $(GETH) $(COMETBFT) ## `veil dev up --founded` on the members' chain: the manual's examples, one machine off, a power cut (a quarter of an hour; root)
	@VEIL_CHAIN_PROGRAMS="$(CURDIR)/$(dir $(GETH)):$(CURDIR)/$(dir $(COMETBFT))" VEIL_TEST_CLUSTER=members \
		$(PYTEST) tests/e2e/founded tests/e2e/manual tests/e2e/test_restart.py

test-year: setup .setup/released $(GETH) $(COMETBFT) ## a founded cluster's first year under load: outages, a full disk, a move, a restore, an update (over an hour; CHAPTERS=, MINUTES= of the long outage; root)
	@VEIL_CHAIN_PROGRAMS="$(CURDIR)/$(dir $(GETH)):$(CURDIR)/$(dir $(COMETBFT))" $(PYTEST) -s tests/year

test-histories: setup $(GETH) $(COMETBFT) .setup/porcupine/check ## clients write through every machine of a founded cluster amid faults, and Porcupine judges what they were told (a quarter of an hour after the founding; MINUTES=, SEED= replays the faults; root)
	@$(FRESH) VEIL_CHAIN_PROGRAMS="$(CURDIR)/$(dir $(GETH)):$(CURDIR)/$(dir $(COMETBFT))" $(BIN)/python -u -m tests.histories.real

test-growing: setup .setup/nspawn $(GETH) $(COMETBFT) ## two founders, one of them under systemd, grow to four, and place with the keys of each size (an hour; root)
	@VEIL_CHAIN_PROGRAMS="$(CURDIR)/$(dir $(GETH)):$(CURDIR)/$(dir $(COMETBFT))" $(PYTEST) -s tests/organisations/test_growing.py

test-console: setup .setup/browser ## each action of the console, in Chromium, on a real cluster's containers and data (five minutes; root)
	@$(PYTEST) tests/browser/test_real_cluster.py

test-nat: setup ## three organisations that others cannot simply dial: a router, a firewall, IPv6 alone (a minute; root)
	@$(PYTEST) tests/organisations/test_behind_nat.py

# It needs the repository's history: a shallow clone has to get it first (`git fetch --unshallow`).
test-upgrade: setup .setup/released ## a cluster of each released version, opened and gone on with by this one (a quarter of an hour)
	@VEIL_TEST_EVERY_RELEASE=yes $(PYTEST) -n 2 --dist loadgroup tests/upgrade

test-side-by-side: setup .setup/released ## nodes of the last release beside present ones, in each order of updates (ten minutes)
	@VEIL_TEST_SIDE_BY_SIDE=yes $(PYTEST) tests/upgrade/test_side_by_side.py

test-machine: setup package ## Veil under systemd in a Debian guest (over an hour when emulated, on an idle machine; DEBIAN=12 or 13; root)
	@SUDO="$(SUDO)" packaging/install-debian tests/machine/tools.txt
	@$(BIN)/python -m tests.machine.disk
	@unshare --net $(PYTEST) -s tests/machine

fire: setup ## nodes with data are lost, and PostgreSQL runs elsewhere on its last backup (five minutes; root)
	@SUDO="$(SUDO)" packaging/install-debian tests/fire/debian.txt
	@$(BIN)/python -m pytest -s tests/fire

soak-seeds: setup ## `make test-all` with a fresh seed (SEED= replays)
	@$(FRESH) $(SUITE) quick rest slow

soak-storms: setup ## `make storms` with four organisations for an hour (MINUTES=, SEED= replays; root)
	@$(FRESH) STORM_MINUTES=$${MINUTES:-60} nice $(PYTEST) -s tests/storms/test_storm.py

soak-steps: setup .setup/clients .setup/kubernetes ## 200 ordinary steps at random lose no data, on Veil and on Kubernetes (a quarter of an hour; SEED= replays, LEGS=; root)
	@$(FRESH) export LEGS=$${LEGS:-5} LEG_STEPS=10; \
		$(PYTEST) -s tests/e2e/data/steps && $(PYTEST) -s tests/kubernetes/test_steps.py

soak-runtime: setup ## 500 instances wanted at random for 5 minutes while everything under them is killed; all orders of kills
	@$(FRESH) SOAK_RUNTIME_S=300 SOAK_RUNTIME_INSTANCES=500 SOAK_RUNTIME_ORDERS=24 nice $(PYTEST) -s \
		tests/integration/agent/test_soak.py tests/integration/agent/test_kill_orders.py

soak-chain: setup ## reorgs of every depth, pauses and bad endpoints against a fresh replay (30 seeds from SEED=); every client in every case
	@$(FRESH) STORM_SEEDS=$${STORM_SEEDS:-$$(seq -s, $$SEED $$((SEED + 29)))} $(PYTEST) -s tests/integration/chain/test_storms.py \
		tests/integration/chain/test_conformance.py

# pytest would keep every line that the nodes log: 0.6 MB for each history. A failure's seed replays it with its log.
soak-rounds: setup ## tens of thousands of histories of placement rounds, in virtual time (hours; SEED= replays, HISTORIES=300 gives a tenth)
	@$(FRESH) PYTHONHASHSEED=$$((SEED % 2**32)) VEIL_SIM_SEED=$$SEED VEIL_SIM_HISTORIES=$${HISTORIES:-3000} \
		nice $(PYTEST) -s --timeout 0 --log-level CRITICAL \
		tests/unit/secrecy/placement/histories/test_simulated.py tests/unit/secrecy/placement/histories/test_liars.py \
		tests/unit/secrecy/placement/histories/test_bindings.py tests/unit/secrecy/placement/histories/test_marks.py tests/unit/secrecy/placement/histories/test_rotation.py \
		tests/unit/secrecy/placement/histories/test_groups.py tests/unit/secrecy/placement/histories/test_trials.py tests/unit/secrecy/placement/histories/test_apart.py \
		tests/unit/secrecy/placement/lying/test_gains.py tests/unit/secrecy/placement/takeovers/test_faults.py

soak-waiting: setup ## 16 nodes, 100 placements a day and five replicas that fit nowhere, in virtual time (minutes for each day; DAYS= more)
	@VEIL_SIM_HOURS=$$((24 * $${DAYS:-2})) nice $(PYTEST) -s --timeout 0 tests/unit/secrecy/placement/histories/test_waiting.py -k sixteen_nodes

SOAK_MESH_MINUTES ?= 60
SOAK_MESH_LOSS ?= 10
soak-mesh: setup ## 10 nodes for an hour at 10 % packet loss; reports false deaths and leaks (root)
	@$(SUDO) unshare --net $(CURDIR)/$(BIN)/python -m bench.mesh.soak --minutes $(SOAK_MESH_MINUTES) --loss $(SOAK_MESH_LOSS)

# Under the keys of a single dealer, then under those of 2 to 5.
SOAK_FHE_KEYS ?= dealer joint
SOAK_FHE_dealer := sizes malformed flooded top
SOAK_FHE_joint := sizes malformed flooded top
soak-fhe: $(SOAK_FHE_KEYS:%=soak-fhe-%) ## every circuit 30 times on real ciphertexts, every malformed digit (over an hour and a half; SOAK_FHE_KEYS=dealer or joint: half)

soak-fhe-dealer soak-fhe-joint: soak-fhe-%: setup
	@$(FRESH) SOAK_FHE_CASES=30 SOAK_FHE_KEYS=$* nice $(PYTEST) -s $(SOAK_FHE_$*:%=tests/integration/fhe/test_%.py)

soak-fhe-released: setup .setup/released ## every circuit gives the bytes of the compiled one, in epochs of every release (up to an hour)
	@SOAK_FHE_CASES=1 $(PYTEST) tests/upgrade/test_released_circuits.py
