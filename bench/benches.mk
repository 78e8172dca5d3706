## Measurements
bench-apply: setup .setup/dockerd .setup/kubernetes $(GETH) $(COMETBFT) ## from `veil apply` to running, beside Kubernetes and Docker Swarm; memory at rest (25 minutes; OPTIONS=; root)
	@VEIL_TEST_DOCKERD="$(CURDIR)/.setup/dockerd/usr/sbin" VEIL_CHAIN_PROGRAMS="$(CURDIR)/$(dir $(GETH)):$(CURDIR)/$(dir $(COMETBFT))" \
		$(BIN)/python -m bench.apply --beside kubernetes swarm $(OPTIONS)

bench-at-rest: setup .setup/released ## a member's memory and processor time at rest, beside one of release 0.9.0 (two minutes; root)
	@$(BIN)/python -m bench.at_rest 0.9.0

bench-founders-at-rest: setup .setup/released $(GETH) $(COMETBFT) $(RELEASED_CHAIN) ## a founder's processor time and traffic at rest, beside one of release 0.9.0 (15 minutes; OPTIONS=; root)
	@VEIL_CHAIN_PROGRAMS="$(CURDIR)/$(dir $(GETH)):$(CURDIR)/$(dir $(COMETBFT))" $(BIN)/python -m bench.at_rest 0.9.0 --founded \
		--released-programs "$(CURDIR)/.setup/released-geth/bin:$(CURDIR)/.setup/released-cometbft/bin" $(OPTIONS)

bench-edge: setup $(GETH) $(COMETBFT) ## a small member's traffic and memory at rest, on a slow line, beside a founder's traffic (20 minutes; root)
	@VEIL_CHAIN_PROGRAMS="$(CURDIR)/$(dir $(GETH)):$(CURDIR)/$(dir $(COMETBFT))" $(BIN)/python -m bench.footprint --edge

bench-writes: setup ## time and gas of a write, sealed with hidden names beside public (five minutes; OPTIONS=; root)
	@$(BIN)/python -m bench.chain.writes $(OPTIONS)

bench-tasks: setup .setup/kubernetes ## 500 short Pods in a TaskPool, beside Kubernetes (6 minutes; OPTIONS=; root)
	@$(BIN)/python -m bench.tasks --beside kubernetes $(OPTIONS)

bench-virtual-node: setup $(PAIR) ## how much later a Pod starts on the node `veil` than on a real node (five minutes; OPTIONS=; root)
	@$(BIN)/python -m bench.virtual_node $(OPTIONS)

bench-guest-disk: setup ## writes and starts on the guests' file system, beside the host's disk (two minutes; OPTIONS=; root)
	@$(BIN)/python -m bench.guest_disk $(OPTIONS)

bench-isolation: setup ## whether connections slip through while the firewall's rules change, and how long 1,000 instances' take (a minute; root)
	@$(BIN)/python -m bench.isolation

bench-joint: setup ## one run of 2 to 5 dealers in one process; evaluation under their keys beside a single dealer's (ten minutes)
	@$(BIN)/python -m bench.joint

bench-mesh: setup ## who is alive, 30 nodes beside 30 agents of HashiCorp's serf (five minutes; root)
	@command -v serf >/dev/null || DEBIAN_FRONTEND=noninteractive $(SUDO) apt-get install -y -qq --no-install-recommends serf >/dev/null
	@$(SUDO) $(CURDIR)/$(BIN)/python -m bench.mesh --nodes 30 --beside serf

bench-members-chain: setup $(GETH) $(COMETBFT) ## four validators: time to a final block, memory, the disk of 10,000 objects (seven minutes)
	@$(BIN)/python -m bench.chain.members

bench-idle-year: setup $(GETH) $(COMETBFT) ## the members' chain: disk and time to catch up, extrapolated to an idle year (ten minutes)
	@$(BIN)/python -m bench.chain.idle_year

bench-year: setup $(GETH) $(COMETBFT) ## a CronJob of every minute, extrapolated to a year: heap, chain, time to join (nine minutes; OPTIONS=; root)
	@VEIL_CHAIN_PROGRAMS="$(CURDIR)/$(dir $(GETH)):$(CURDIR)/$(dir $(COMETBFT))" $(BIN)/python -m bench.year $(OPTIONS)

bench-busy-year: setup $(GETH) $(COMETBFT) ## the members' chain alone in such a year, by store and by process (ten minutes)
	@$(BIN)/python -m bench.chain.busy_year

bench-services: setup .setup/wireguard-go ## connections between instances of two nodes, by name, beside wireguard-go (two minutes; root)
	@PATH="$(CURDIR)/.setup/wireguard-go/usr/bin:$$PATH" $(BIN)/python -m bench.services --beside wireguard

bench-proxy: setup $(CLOSED_SITES) ## a workload's download and a placement through proxies, beside a cluster without any (20 minutes, 20 GB of disk; OPTIONS=; root)
	@$(BIN)/python -m tests.package.systems 13 13-with-flower
	@$(BIN)/python -m bench.mesh.proxy $(OPTIONS)

bench-all-reduce: setup .setup/torch ## PyTorch's all-reduce between two nodes on 1 Gbit/s, beside a direct connection (a minute; OPTIONS=; root)
	@$(BIN)/python -m bench.all_reduce --python .setup/torch/bin/python $(OPTIONS)

bench-services-lost: setup ## a thousand new connections while an instance, a node, a cable or the process that carries fails (a minute; root)
	@$(BIN)/python -m bench.services_lost $${SEED:+--seed $$SEED}
