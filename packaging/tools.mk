# Installs what the Makefile's targets need into .setup/. A new tool gets a line in this table, and its path in its source's rule.
CONDA_cosign := cosign=3.0.4
CONDA_helm := kubernetes-helm=4.2.0
CONDA_kubernetes := kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 coredns=1.8.4
CONDA_kustomize := kustomize=5.8.1
CONDA_minio := minio-server=2025.01.20.14.49.07
CONDA_openjdk := openjdk=21
CONDA_opentofu := opentofu=1.9.1 terraform-provider-kubernetes=3.0.1
CONDA_restic := restic=0.18.1
CONDA_sops := go-sops=3.13.1
CONDA_stern := stern=1.34.0
CONDA_torch := python=3.12 'pytorch=2.13.0=cpu_generic*' boto3=1.43.107 $(CONDA_minio)
DEB_apparmor_parser := apparmor
DEB_dockerd := docker.io
DEB_runsc := runsc
DEB_spin := spin
DEB_squid := squid-openssl squid-common squid-langpack libecap3 libltdl7 libtdb1
DEB_wireguard-go := wireguard-go
GO_PACKAGES_geth := github.com/ethereum/go-ethereum/cmd/geth@v1.17.12
GO_PACKAGES_cometbft := github.com/cometbft/cometbft/cmd/cometbft@v0.40.1
GO_PACKAGES_released-geth := github.com/ethereum/go-ethereum/cmd/geth@v1.17.10
GO_PACKAGES_released-cometbft := github.com/cometbft/cometbft/cmd/cometbft@v0.38.27
GO_PACKAGES_configmap-reload := github.com/jimmidyson/configmap-reload@v0.15.0
GO_PACKAGES_containerd := $(patsubst %,github.com/containerd/containerd/v2/cmd/%@v2.4.2,containerd containerd-shim-runc-v2)
GO_PACKAGES_kube-router := github.com/cloudnativelabs/kube-router/v2/cmd/kube-router@v2.1.0
MAVEN_keycloak := org.keycloak:keycloak-quarkus-dist:26.7.3:tar.gz

# The tool that a rule installs: the folder below .setup/.
TOOL = $(word 2,$(subst /, ,$@))
PIP_INSTALL := pip install --quiet --disable-pip-version-check
NPM_INSTALL := npm install --no-save --ignore-scripts --no-fund --no-audit --loglevel=error

.setup:
	@mkdir -p $@

# Without root it goes on with the packages that are there, but not in CI.
.setup/debian: packaging/debian.txt packaging/install-debian | .setup
	@SUDO="$(SUDO)" packaging/install-debian packaging/debian.txt && touch $@ || [ "$$?$${CI:-}" = 77 ]

.setup/venv: requirements.txt packaging/uv.txt packaging/install_coincurve.py pyproject.toml .python-version | .setup .setup/debian
	@echo "==> Python environment in $(VENV)"
	@grep -qs "^version = $$(<.python-version)\." $(VENV)/pyvenv.cfg || $(PYTHON) -m venv --clear $(VENV)
	@packaging/install-python $(BIN) requirements.txt
	@$(BIN)/python packaging/install_coincurve.py
	@$(BIN)/$(PIP_INSTALL) --no-deps --no-build-isolation --editable .
	@touch $@

# The Python and the libraries of release 0.9.0. Released versions run in it, Concrete's compiler, and others' programs.
.setup/released: | .setup .setup/debian
	@echo "==> the last release's Python environment in $@"
	@{ $$(packaging/find-python 3.11) -m venv $@ && git show 4e439584:requirements.txt >$@/requirements.txt && \
		packaging/install-python $@/bin $@/requirements.txt; } || { rm -rf $@; exit 1; }

.setup/kernel: $(wildcard veil/secrecy/fhe/kernel/*.[ch]) veil/secrecy/fhe/kernel/build.py veil/secrecy/fhe/kernel/instruction_sets.py .setup/venv
	@$(BIN)/veil evaluator install
	@touch $@

# `npm install --no-save` checks the lock file's hashes. `npm ci` fails where a registry lacks another platform's optional binaries.
.setup/npm: contracts/package.json contracts/package-lock.json | .setup
	@echo "==> npm packages (solc, OpenZeppelin, anvil, forge) in contracts/node_modules"
	@cd contracts && $(NPM_INSTALL)
	@touch $@

# ------------------------------------------------------------------ from conda-forge
# What a failed try leaves would pass for the tool, or hinder the next try.
.setup/kubernetes .setup/openjdk .setup/opentofu .setup/torch $(foreach one,cosign kustomize minio restic sops stern,.setup/$(one)/bin/$(one)): | .setup
	@echo "==> $(TOOL) in .setup/$(TOOL)"
	@command -v micromamba >/dev/null || { echo "micromamba is not installed, and it fetches $(TOOL) from conda-forge" >&2; exit 1; }
	@micromamba create --quiet --yes --prefix .setup/$(TOOL) --channel conda-forge $(CONDA_$(TOOL)) || { rm -rf .setup/$(TOOL); exit 1; }

# ------------------------------------------------------------------ from Debian
# These are taken out of their packages and run by the tests alone: nothing is installed, no service of the machine is touched.
.setup/apparmor_parser .setup/dockerd .setup/runsc .setup/spin .setup/wireguard-go: .setup/%: | .setup
	@echo "==> $* in $@"
	@if command -v $* >/dev/null; then mkdir -p $@; else cd .setup && rm -f $(DEB_$*)_*.deb && apt-get download -qq $(DEB_$*) && \
		dpkg -x $(DEB_$*)_*.deb $*.new && rm $(DEB_$*)_*.deb && mv $*.new $*; fi

# Its libraries come with it. An installed Squid is no substitute: Debian's usual one cannot open TLS.
.setup/squid: | .setup
	@echo "==> $(TOOL) in $@"
	@rm -rf $@.new && mkdir $@.new && cd $@.new && apt-get download -qq $(DEB_squid) && \
		for file in *.deb; do dpkg -x "$$file" . && rm "$$file"; done
	@mv $@.new $@

# These are installed, each from its list. The test cluster's network enforces no NetworkPolicy without the enforcer.
.setup/capture: tests/kubernetes/stories/tools.txt
.setup/enforcer: bench/kubernetes/enforcer.txt | .setup/kube-router/bin/kube-router
.setup/image-tools: packaging/image/tools.txt
.setup/nspawn: tests/organisations/debian.txt
.setup/offline-tools: packaging/veil_package/tools.txt
.setup/capture .setup/enforcer .setup/image-tools .setup/nspawn .setup/offline-tools: | .setup
	@SUDO="$(SUDO)" packaging/install-debian $^
	@touch $@

.setup/arm64: tests/processors/tools.txt tests/processors/make-arm64 requirements.txt | .setup/venv
	@SUDO="$(SUDO)" packaging/install-debian $<
	@echo "==> Python and Veil's dependencies for arm64 in $@"
	@tests/processors/make-arm64 $@ || { rm -rf $@; exit 1; }
	@touch $@

# ------------------------------------------------------------------ built by Go
# In two steps: `modules` downloads, and the compiler then finds everything in Go's cache and waits for no server.
# With -n Go compiles nothing. It prints what it would run, and an error last.
.setup/%/modules:
	@command -v go >/dev/null || { echo "Go is not installed, and it builds $*: see https://go.dev/doc/install" >&2; exit 1; }
	@echo "==> Go modules of $*"
	@mkdir -p $(@D) && go install -n -pgo=off $(GO_PACKAGES_$*) 2>$@.log || { grep -v '^go: downloading' $@.log >&2; exit 1; }
	@rm $@.log && touch $@

GETH := .setup/geth/bin/geth
COMETBFT := .setup/cometbft/bin/cometbft
RELEASED_CHAIN := .setup/released-geth/bin/geth .setup/released-cometbft/bin/cometbft
CONTAINERD := .setup/containerd/bin
CONTAINERD_PROGRAMS := $(CONTAINERD)/containerd $(CONTAINERD)/containerd-shim-runc-v2

$(GETH): | .setup/geth/modules
$(COMETBFT): | .setup/cometbft/modules
.setup/released-geth/bin/geth: | .setup/released-geth/modules
.setup/released-cometbft/bin/cometbft: | .setup/released-cometbft/modules
$(CONTAINERD_PROGRAMS): | .setup/containerd/modules
.setup/kube-router/bin/kube-router: | .setup/kube-router/modules
.setup/configmap-reload/bin/configmap-reload: | .setup/configmap-reload/modules
# These flags leave out what takes the compiler longest.
GO_QUICK := -pgo=off -gcflags='all=-l -dwarf=false' -ldflags='-s -w'
$(GETH) $(COMETBFT) $(RELEASED_CHAIN) $(CONTAINERD_PROGRAMS) .setup/kube-router/bin/kube-router .setup/configmap-reload/bin/configmap-reload:
	@echo "==> $(@F) in $(@D)"; \
		GOPROXY="file://$$(go env GOMODCACHE)/cache/download,$$(go env GOPROXY)" GOBIN="$(CURDIR)/$(@D)" \
		go install $(GO_QUICK) $(GO_PACKAGES_$(TOOL))

# Kubernetes' conformance tests, what runs them, and what their images hold. One setting for all, so a package is compiled once.
SUITE_GO := CGO_ENABLED=0 GOGC=400 nice go -C bench/conformance/suite
.setup/conformance: | .setup
	@command -v go >/dev/null || { echo "Go is not installed, and it builds $(TOOL): see https://go.dev/doc/install" >&2; exit 1; }
	@echo "==> e2e.test, ginkgo, agnhost and pause in $@"
	@$(SUITE_GO) test -c -vet=off $(GO_QUICK) -o $(CURDIR)/$@.new/e2e.test
	@$(SUITE_GO) build $(GO_QUICK) -o $(CURDIR)/$@.new/ tool
	@source=$$($(SUITE_GO) list -m -f '{{.Dir}}' k8s.io/kubernetes) && $(CC) -Os -static -o $@.new/pause $$source/build/pause/linux/pause.c && \
		install -m 644 $$source/test/images/agnhost/porter/localhost.* $@.new
	@mv $@.new $@

# The reference library of the Container Device Interface, and the examples of its specification.
CDI_GO := CGO_ENABLED=0 go -C tests/uses/cdi_reference
.setup/cdi: | .setup
	@command -v go >/dev/null || { echo "Go is not installed, and it builds $(TOOL): see https://go.dev/doc/install" >&2; exit 1; }
	@echo "==> CDI's reference library and examples in $@"
	@$(CDI_GO) build $(GO_QUICK) -o $(CURDIR)/$@.new/inject .
	@cp -r --no-preserve=mode $$($(CDI_GO) list -m -f '{{.Dir}}' tags.cncf.io/container-device-interface)/schema/testdata/* $@.new
	@mv $@.new $@

# The checker of tests/histories.
.setup/porcupine/check: $(wildcard tests/histories/porcupine/*) | .setup
	@command -v go >/dev/null || { echo "Go is not installed, and it builds $(TOOL): see https://go.dev/doc/install" >&2; exit 1; }
	@echo "==> Porcupine in $(@D)"
	@CGO_ENABLED=0 go -C tests/histories/porcupine build -buildvcs=false -o $(CURDIR)/$@ . && touch $@

# ------------------------------------------------------------------ from PyPI and npm, by their lock files
# An environment of its own: slither needs a web3 before 8.
.setup/slither: contracts/slither.txt | .setup
	@echo "==> slither in .slither"
	@[ -x .slither/bin/python ] || $(PYTHON) -m venv .slither
	@.slither/bin/$(PIP_INSTALL) --require-hashes --no-deps -r contracts/slither.txt
	@touch $@

.setup/mkdocs: packaging/site/requirements.txt | .setup
	@echo "==> MkDocs in $@"
	@[ -x $@/bin/python ] || $(PYTHON) -m venv $@
	@$@/bin/$(PIP_INSTALL) --require-hashes --no-deps -r $<
	@touch $@

.setup/interop: tests/interop/package.json tests/interop/package-lock.json | .setup
	@cd tests/interop && $(NPM_INSTALL)
	@touch $@

# Helm comes from conda-forge, where micromamba is; Debian has none.
.setup/clients: tests/e2e/clients/requirements.txt | .setup
	@echo "==> Helm, and Kubernetes' client for Python, in $@"
	@$(BIN)/$(PIP_INSTALL) --require-hashes --no-deps --no-compile --upgrade --target $@ -r $< || \
		{ rm -rf $@; exit 1; }
	@command -v helm >/dev/null || micromamba create --quiet --yes --prefix $@/helm --channel conda-forge $(CONDA_helm) || \
		{ rm -rf $@; exit 1; }
	@touch $@

# What the console is tested with: a browser, what drives it, and what checks pages for everybody.
.setup/browser: packaging/browser.txt tests/browser/requirements.txt tests/browser/package-lock.json | .setup
	@SUDO="$(SUDO)" packaging/install-debian packaging/browser.txt
	@echo "==> Playwright and axe"
	@$(BIN)/$(PIP_INSTALL) --require-hashes --no-deps -r tests/browser/requirements.txt
	@mkdir -p .setup/axe && cp tests/browser/package*.json .setup/axe && cd .setup/axe && \
		$(NPM_INSTALL)
	@touch $@

# Programs that drive Kubernetes, each with packages of its own.
vpath %.txt tests/programs tests/virtual_node
.setup/programs/%: %.txt | .setup/released
	@echo "==> $* in $@"
	@.setup/released/bin/$(PIP_INSTALL) --no-deps --no-compile --upgrade --target $@ -r $< || { rm -rf $@; exit 1; }
	@touch $@

# The root of the guests' image: Debian 12 with unmodified programs.
.setup/guests.tar: tests/guests/debian.txt | .setup
	@echo "==> Debian's programs in $@"
	@SUDO="$(SUDO)" packaging/install-debian packaging/image/tools.txt
	@mmdebstrap --quiet --variant=apt --format=tar --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/doc/*' \
		--dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/lib/jvm/*/jmods/*' \
		--include="$$(grep -v '^#' $< | paste -sd,)" --customize-hook='rm "$$1/etc/hostname" "$$1/etc/resolv.conf"' bookworm $@.new
	@mv $@.new $@

# The programs of the three uses. They are compiled, as in an image that pip has made: containers start them often.
.setup/uses/%: tests/uses/%.txt | .setup/released
	@echo "==> $* in $@"
	@.setup/released/bin/$(PIP_INSTALL) --no-deps --upgrade --target $@ -r $< || { rm -rf $@; exit 1; }
	@touch $@

.setup/programs/snakemake/wheels: .setup/programs/snakemake
	@.setup/released/bin/pip download --quiet --disable-pip-version-check --no-deps --dest $@ $$(grep plugin-s3 tests/programs/snakemake.txt)
	@touch $@

# The OpenID provider that sign-in is tested with.
.setup/oidc: tests/oidc/package.json tests/oidc/package-lock.json | .setup
	@echo "==> oidc-provider in $@"
	@mkdir -p $@ && cp $^ $@ && (cd $@ && $(NPM_INSTALL)) || { rm -rf $@; exit 1; }
	@touch $@

# ------------------------------------------------------------------ from Maven Central
.setup/keycloak: | .setup
	@echo "==> Keycloak in $@"
	@command -v mvn >/dev/null || { echo "Maven is not installed, and it fetches Keycloak: apt install maven" >&2; exit 1; }
	@mvn --quiet --batch-mode dependency:copy -Dartifact=$(MAVEN_keycloak) -DoutputDirectory=$@.new
	@tar -xzf $@.new/*.tar.gz -C $@.new --strip-components 1 && rm $@.new/*.tar.gz && mv $@.new $@

.setup/nextflow: tests/programs/pom.xml | .setup
	@echo "==> Nextflow in $@"
	@command -v mvn >/dev/null || { echo "Maven is not installed, and it fetches Nextflow: apt install maven" >&2; exit 1; }
	@rm -rf $@ && mvn --quiet --batch-mode --file $< dependency:copy-dependencies -DoutputDirectory=$(CURDIR)/$@
