# Targets for people: demo, build, test. Everything else serves those who change the code.
# GO may name another toolchain. Nothing here needs more than Go, make and, for what is missing, root or sudo.

export GO ?= go
# Programs, checks and tests are compiled alike, so that nothing is compiled twice but for the race detector, which wants cgo.
# -buildvcs=false: a clone that belongs to another user than the one who builds must build as well.
export CGO_ENABLED := 0
export GOFLAGS := -buildvcs=false -trimpath
GOBUILD := $(GO) build -ldflags='-s -w'
GOTEST := $(GO) test -timeout 30m
GOTOOL := $(GO) tool -modfile=internal/tools/go.mod
GORUN := $(GO) run
# Runs tests as `go test`, and remembers which have passed: docs/evidence.md is held to it.
EVIDENCE := $(GORUN) ./internal/check/evidence
RECORD := out/tests.json
# Where the campaigns keep their records.
OUT ?= out

# What `make test` runs side by side. The simulator computes: under the race detector it would take most of the time that there is. The end-to-end
# tests wait, and run the product in processes of its own, where a race detector in the test sees nothing. The others run under it, those that take
# long first.
SIM := ./ha/hatest/...
CLUSTERS := ./e2e ./bench/... ./internal/testing/testcluster/...
SERVERS = ./postgres/instance ./ha/guard ./dcs/embedetcd ./dcs/zookeeper ./dcs/etcd3 ./dcs/consul \
	$$($(GO) list ./... | grep -v -e /ha/hatest -e /e2e -e /bench -e /internal/testing/testcluster)
SEEDS ?= 20000

# The one switch for how much is tested: quick, regular or all (internal/testing/tier). THOROUGH=1 is the former name of all.
export TIER ?= $(if $(THOROUGH),all,regular)

# The commits of 0.1.0, 0.2.0 and 0.3.0.
RELEASE ?= 732c243 c1d8c39 858ce62f
RELEASE_DIRS = $(subst $() ,:,$(RELEASE:%=$(CURDIR)/bin/release/%))

# Servers of other projects that tests run, each built from a module of its own: bin/tools/NAME from internal/tools/NAME.
TOOLS := $(patsubst internal/tools/%/go.mod,bin/tools/%,$(wildcard internal/tools/*/go.mod))

# The benchmarks and the set-ups can use Kubernetes once `make test-kubernetes` has installed it. `make test` never does.
KUBERNETES := $(CURDIR)/bin/kubernetes/bin/kube-apiserver
APISERVER := $(abspath $(or $(KUBE_APISERVER),$(KUBERNETES)))
test-kubernetes test-upgrade faults-kubernetes: override export KUBE_APISERVER := $(APISERVER)
bench-dcs bench-failover setups test-dist: override export KUBE_APISERVER := $(if $(KUBE_APISERVER),$(APISERVER),$(wildcard $(KUBERNETES)))
test-quick test-clusters test-servers: override export KUBE_APISERVER :=

.PHONY: build test test-clusters test-servers test-sim check vet lint demo bench bench-calm bench-failover bench-dcs faults explain faults-synchronous sick points divergences chaos sim explore test-majors test-upgrade test-setups setups tools packages-test packages-demo clean

build:
	$(GOBUILD) -o bin/ ./cmd/tanist ./cmd/tanistctl

# The files of a release in out/dist: packages, archives and checksums. Only some: make dist DIST='-only linux/amd64'
.PHONY: dist test-dist packages-dist
dist: bin/nfpm
	rm -rf out/dist
	$(GORUN) ./packaging $(DIST)

bin/nfpm: packaging/nfpm/go.mod packaging/nfpm/go.sum
	$(GO) build -C packaging/nfpm -ldflags='-s -w' -o $(CURDIR)/$@ tool

# Installs, upgrades and removes those files on new Debian machines under systemd, and runs the image's layout under runc. It needs root, and downloads
# Debian once. The tests get namespaces of their own, so nothing outlives them. Some of them: make test-dist RUN=TestContainer
test-dist: dist out/_debian-root
	TANIST_DIST=$(CURDIR)/out/dist $(GOTEST) -count=1 -v -run '$(RUN)' -exec 'unshare --net --mount --pid --mount-proc --kill-child' ./packaging

# The underscore keeps the go command out of it.
out/_debian-root: scripts/debian-root | packages-dist
	scripts/debian-root $@

.PHONY: test-quick test-regular test-all
test: test-$(TIER)

# The tests that start no server. Some examples do, and an example cannot skip. Many tests wait, so more packages run than there are cores.
test-quick:
	$(GOTEST) -short -skip '^Example' -p 4 ./...

# What each commit must pass, with real servers; installs what they need. .ci/run calls this. What every job needs is compiled before they part: two that
# compile at the same time do not see each other's results.
test-regular: packages-test vet
	@mkdir -p $(dir $(RECORD)) && rm -f $(RECORD) $(TOOLS:=.failed)
	TESTTOOLS=building $(GORUN) ./internal/testing/quickinitdb $(MAKE) -j5 tools test-clusters test-servers test-sim lint
	$(EVIDENCE) check $(RECORD) 'docs/evidence.md#-Kubernetes'

include scripts/test-all.mk

# The tests that need a real kube-apiserver; .ci/run calls this too. KUBE_APISERVER=PATH names one, or else micromamba installs conda-forge's.
# TIER=all adds longer ones, and PATRONI=DIR a migration from Patroni and back.
.PHONY: test-kubernetes faults-kubernetes
test-kubernetes: record := out/kubernetes.json
test-kubernetes: packages-test $(APISERVER)
	@mkdir -p $(dir $(record)) && rm -f $(record)
	CI=true $(EVIDENCE) run $(record) -timeout 30m -count=1 -p 1 ./internal/testing/kubetest ./dcs/kubernetes/...
	CI=true PATRONI="$(abspath $(PATRONI))" $(EVIDENCE) run $(record) -timeout 60m -count=1 -p 1 -run 'TestKubernetes|TestManifests' ./packaging ./e2e
	$(EVIDENCE) check $(record) 'docs/evidence.md#Kubernetes'

# The random faults of `make faults` and those of Kubernetes itself, FAULTS on each kind of objects: make faults-kubernetes FAULTS=75
faults-kubernetes: packages-test build $(APISERVER)
	@mkdir -p $(OUT)/faults
	for store in kubernetes kubernetes-endpoints; do \
		$(GORUN) ./bench faults -store $$store -faults $(FAULTS) -seed $(SEED) -json $(OUT)/faults/$$store-$(SEED).jsonl -logs $(OUT)/faults/$$store $(BENCH) || exit; \
	done

$(KUBERNETES):
	scripts/install-kubernetes $(CURDIR)/bin/kubernetes

# The end-to-end tests alone.
test-clusters:
	CI=true $(EVIDENCE) run $(RECORD) -timeout 40m -count=1 -p 2 $(CLUSTERS)

# All tests that are neither end-to-end nor the simulator's, under the race detector. No `nice`: their stores have leases and elections, which fail
# if other work on the machine starves them.
test-servers:
	CI=true CGO_ENABLED=1 $(EVIDENCE) run $(RECORD) -timeout 40m -count=1 -race -p 2 $(SERVERS)

# The simulator alone, with a lower priority: it has no deadlines.
test-sim: log := $(dir $(RECORD))sim.log
test-sim:
	@CI=true nice -n 5 $(EVIDENCE) run $(RECORD) -timeout 40m -count=1 -v $(SIM) >$(log) 2>&1; code=$$?; cat $(log); exit $$code

# Static checks: formatting, go vet, the linters of .golangci.yml, import rules and the released API; and `cross`.
check: vet lint cross

# Compiles tanistctl for macOS and Windows: minutes with a cold cache. `make test` has no time for that, and checks the types (TestToolIsPortable).
.PHONY: cross
cross:
	GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./cmd/tanistctl
	GOOS=windows GOARCH=amd64 $(GO) build -o /dev/null ./cmd/tanistctl

# The quick part of it, which compiles everything.
vet:
	@unformatted=$$(gofmt -l $$(git ls-files '*.go' 2>/dev/null || find . -name '*.go')); \
	if [ -n "$$unformatted" ]; then echo "gofmt would change:"; echo "$$unformatted"; exit 1; fi
	$(GO) vet ./...

# The slow part. The first run builds golangci-lint, which takes minutes.
lint:
	$(GO) mod tidy -diff
	nice $(GOTOOL) golangci-lint run ./...
	$(GOTEST) ./internal/check/layering/
	$(GOTEST) -run TestSize ./config # it cannot run under the race detector
	$(GOTEST) -count=1 ./internal/check/released/ # what it reads is compiled, so that go would not see a change

# Three members on this machine that fail over and switch over. DEMO=--once ends it after the story.
demo: packages-demo
	@echo "Building the programs. The first time this takes minutes, as etcd is a part of them."
	@scripts/patiently "still compiling" $(MAKE) --no-print-directory build
	bin/tanist demo $(DEMO)

# The comparisons of docs/benchmarks.md and the README as Markdown, in one run that goes on where it was interrupted: make figures PATRONI=DIR
.PHONY: figures
figures: packages-test tools
	$(GORUN) ./bench figures -patroni "$(PATRONI)" $(BENCH)

# Memory, CPU and requests of an idle cluster; start-up times; size of the binaries.
bench: packages-test build
	$(GORUN) ./bench footprint $(BENCH)

# Write outages, also as multiples of PostgreSQL's own, and lost rows under every kind of failure, as JSON lines and a table. PATRONI=DIR runs the same with Patroni,
# whose package is in DIR. BENCH='-sabotage no-guard' must fail: it shows that the benchmark would see two servers that acknowledge. On another store:
# BENCH='-store zookeeper' (for consul: make tools first).
bench-failover: packages-test build
	$(GORUN) ./bench failover $(if $(PATRONI),-patroni "$(PATRONI)") $(BENCH)

# Switchover, orderly stop and crash with 1 GB of buffers under pgbench, beside Patroni, on an idle machine. It goes on where it was interrupted.
.PHONY: bench-large
bench-large: packages-test
	@mkdir -p $(OUT)/large
	$(GORUN) ./bench large -patroni "$(PATRONI)" -json $(OUT)/large/rounds.jsonl -picture $(OUT)/large/switchover.svg $(BENCH)

# Random faults, one or two at a time, on real processes: nothing may be lost but what docs/guarantees.md allows, and no two servers may acknowledge. It takes
# about an hour on an idle machine of 2 cores, and goes on where it was interrupted. make faults FAULTS=100 SEED=7 BENCH='-kind host-cut'
FAULTS ?= 500
SEED ?= 1
faults: packages-test build
	@mkdir -p $(OUT)/faults
	$(GORUN) ./bench faults -faults $(FAULTS) -seed $(SEED) -json $(OUT)/faults/seed-$(SEED).jsonl $(BENCH)

# The same with synchronous replication, in all its modes: nothing may be lost at all. Another program checks what the clients wrote down.
faults-synchronous: packages-test build
	@mkdir -p $(OUT)/faults
	$(GORUN) ./bench faults -mode synchronous -faults $(FAULTS) -seed $(SEED) -json $(OUT)/faults/synchronous-$(SEED).jsonl -acks $(OUT)/faults/acks-$(SEED) $(BENCH); \
	code=$$?; $(GORUN) ./bench check $(OUT)/faults/acks-$(SEED)/*.log && exit $$code

# Servers that run but are unhealthy: full, read-only and hanging disks, a postmaster that hangs, an archive that fails ... It prints what is seen of each, after
# how long, and what is done. It needs root. BENCH='-only disk-full,server-hangs' plays some of them.
sick: packages-test
	$(GORUN) ./bench sick $(BENCH)

# Agents and hosts killed at random points of bootstrap, clone, rewind, promotion, switchover and stop: a fresh agent has to get on with what it finds.
# make points POINTS=200 SEED=7
POINTS ?= 200
points: packages-test
	CI=true $(GOTEST) -timeout 0 -count=1 -v -run TestPoints ./e2e -args -points=$(POINTS) -points.seed=$(SEED)

# Former leaders with WAL that their successors lack: each has to stream again without a person. Bytes and time are compared with pg_rewind
# and pg_basebackup alone. It needs root, and goes on where it was interrupted. make divergences DIVERGENCES=20 SEED=7
DIVERGENCES ?= 100
divergences: packages-test
	@mkdir -p $(OUT)/divergences
	$(GORUN) ./bench divergences -n $(DIVERGENCES) -seed $(SEED) -json $(OUT)/divergences/seed-$(SEED).jsonl $(BENCH)

# 30 faults on real processes, and whether `tanistctl events` and `explain` name their causes; it goes on where it was interrupted, and needs root.
explain: packages-test build
	@mkdir -p $(OUT)
	$(GORUN) ./bench explain -json $(OUT)/explain.jsonl $(BENCH)

# A healthy cluster under pgbench and busy loops, in which nothing may happen: make bench-calm BENCH='-for 1h -busy 4 -short-ttl -store embedetcd'
bench-calm: packages-test build
	$(GORUN) ./bench calm $(BENCH)

# The guard alone at ttl 3, against 500 busy backends (as root, on a machine that does nothing else): make bench-overload BENCH='-runs 5 -only unit'
.PHONY: bench-overload
bench-overload: packages-test bin/release/858ce62f/tanist
	$(GORUN) ./bench overload $(BENCH)

# Errors and holds of pgbench behind two PgBouncers, and of pgx, in planned stops, and the outage when a host is lost (as root): make bench-route BENCH='-only lost -lost 5'
.PHONY: bench-route test-route packages-route
bench-route: packages-route
	$(GORUN) ./bench route $(BENCH)

# The table of docs/applications.md: what each recipe costs at a switchover and at a lost host. It needs root.
.PHONY: bench-recipes packages-recipes
bench-recipes: packages-recipes
	$(GORUN) ./bench recipes $(BENCH)

packages-recipes: packages-route
	@scripts/install-packages recipes

# The recipes of docs/applications.md under writing clients, through planned stops and faults. It needs root. PGBOUNCER=PROGRAM names another PgBouncer.
test-route: packages-recipes
	CI=true TIER=all $(GOTEST) -count=1 -v -run TestRoute ./e2e

packages-route:
	@scripts/install-packages route

# What a cluster in steady state asks of its store, on each store: BENCH='-store etcd -members 3' is one of them.
bench-dcs: packages-test tools build
	$(GORUN) ./bench dcs $(BENCH)

# `tanistctl list --all` and the watch of a fleet, on the keys of 1,000 and 10,000 clusters in etcd: BENCH='-clusters 100 -loops 1' is shorter.
.PHONY: bench-fleet
bench-fleet: packages-test
	$(GORUN) ./bench fleet $(BENCH)

# The scenarios of the guard, those that measure what no promise is made about, and the whole story on each store.
chaos: packages-test tools
	CI=true TIER=all $(GOTEST) -timeout 0 -count=1 -v -run 'Guard|Failsafe|TestStores|TestRenewals' ./e2e/

# More seeds of the simulator than `make test` runs, 3.5 times SEEDS in all: make sim SEEDS=100000. It goes on where it
# was interrupted, as long as the code is the same; SIM_RECORD=FILE names the record of another version to go on with.
SIM_RECORD ?= out/sim/$(shell GOFLAGS='$(GOFLAGS)' CGO_ENABLED=0 $(GO) list -test -export -f '{{.BuildID}}' $(SIM) | cksum | cut -d' ' -f1).jsonl
sim:
	$(GOTEST) -timeout 0 -count=1 -run 'TestSeeds|TestUnfiredRules|TestMutants' -v $(SIM) \
		-args -sim.seeds=$(SEEDS) -sim.record=$(abspath $(SIM_RECORD))

# The planner of synchronous replication among failovers: the nearest WORLDS states for each of 7 settings, then WALKS random histories.
WORLDS ?= 200000
WALKS ?= 8000
explore:
	$(GOTEST) -timeout 24h -count=1 -v -run TestNothingIsLost ./ha/synchronous -args -synchronous.worlds=$(WORLDS) -rapid.checks=$(WALKS) -rapid.steps=60

# The tests that run PostgreSQL, on other majors too: make test-majors PG_BINS=/usr/lib/postgresql/17/bin:/usr/lib/postgresql/18/bin
test-majors: packages-test tools
	@test -n "$(PG_BINS)" || { echo "name the bin folders of the other versions: make test-majors PG_BINS=DIR:DIR" >&2; exit 2; }
	CI=true TIER=all PG_BINS="$(PG_BINS)" $(GOTEST) -count=1 ./postgres/... ./internal/... ./cmd/... ./e2e/...

# Upgrades a cluster of each earlier release on each store, one member at a time. Of one release: make test-upgrade RELEASE=c1d8c39
test-upgrade: packages-test tools $(APISERVER) $(RELEASE:%=bin/release/%/tanist)
	CI=true TANIST_RELEASE=$(RELEASE_DIRS) $(GOTEST) -timeout 0 -count=1 -v -run TestUpgrade ./e2e

# Plays docs/major-upgrade.md from each version to the next, oldest first: make test-major-upgrade PG_BINS=DIR15:DIR17:DIR18
.PHONY: test-major-upgrade
test-major-upgrade: packages-test tools
	@test -n "$(PG_BINS)" || { echo "name the bin folders of two or more versions: make test-major-upgrade PG_BINS=DIR:DIR" >&2; exit 2; }
	CI=true UPGRADE_BINS="$(PG_BINS)" $(GOTEST) -count=1 -v -run TestMajorUpgrade ./e2e

# Moves a cluster of Patroni 4.1 to tanist and back, and plays the same scenarios on both. docs/patroni.md says what DIR is.
# make test-patroni PATRONI=DIR PG_BINS=DIR:DIR
.PHONY: test-patroni
test-patroni: packages-test
	@test -n "$(PATRONI)" || { echo "name the folder of Patroni 4.1: make test-patroni PATRONI=DIR" >&2; exit 2; }
	CI=true PATRONI="$(abspath $(PATRONI))" $(GOTEST) -timeout 0 -count=1 -v -run TestPatroni ./e2e

# Breaks a cluster in 31 ways, and doctor must name each cause; also beside release 0.2.0 and, with PATRONI=DIR, Patroni. It needs root.
.PHONY: test-doctor
test-doctor: packages-test bin/release/c1d8c39/tanist
	CI=true TIER=all PATRONI="$(abspath $(PATRONI))" TANIST_RELEASE=$(CURDIR)/bin/release/c1d8c39 $(GOTEST) -count=1 -v -run TestDoctor ./e2e

# The status page in headless Chromium, on a real cluster and on made-up ones. SCREENSHOTS=DIR keeps pictures of them.
.PHONY: test-ui
test-ui:
	@scripts/install-packages ui
	CI=true TIER=all SCREENSHOTS="$(abspath $(SCREENSHOTS))" $(GOTEST) -p 1 -count=1 -v -run 'TestBrowser|TestStatusPage' ./rest/internal/statuspage ./e2e

# The end-to-end tests of set-ups that `make test` has no time for. On another major: make test-setups PG_BINS=DIR
test-setups: packages-test tools
	CI=true TIER=all $(GOTEST) -timeout 0 -count=1 -v -run TestSetup ./e2e

# Plays the procedures of docs/members.md, with the page's commands. It needs root.
.PHONY: test-members
test-members: packages-test
	CI=true TIER=all $(GOTEST) -timeout 0 -count=1 -v -run TestMembersPage ./e2e

# Operations on clusters with the traits of real set-ups, until every pair of traits has met every operation. It goes on
# where it was interrupted, and prints each failure as a command: make setups TRAITS=tls,quorum OPERATIONS=join,crash
# More traits by PG_BINS=DIR:DIR, PATRONI=DIR and PGBACKREST=PROGRAM. BENCH=-list shows them and the plan.
setups: packages-test packages-route tools $(RELEASE:%=bin/release/%/tanist)
	$(GORUN) ./internal/testing/quickinitdb $(GORUN) ./bench setups -seed $(SEED) -traits '$(TRAITS)' -operations '$(OPERATIONS)' \
		-patroni '$(PATRONI)' -releases '$(subst $() ,:,$(RELEASE:%=bin/release/%))' $(BENCH)

# The alert rules under promtool, and the rules and the dashboard's queries on a real Prometheus beside a real cluster.
.PHONY: test-monitoring
test-monitoring: packages-test
	@scripts/install-packages monitoring
	CI=true TIER=all $(GOTEST) -count=1 -v -run TestMonitoring ./e2e

# The programs of an earlier release, from the history: make bin/release/c1d8c39/tanist bench-failover BENCH='-against bin/release/c1d8c39'
bin/release/%/tanist:
	@rm -rf $(@D) && mkdir -p $(@D)/source
	git archive $* | tar -x -C $(@D)/source
	$(GO) build -C $(@D)/source -ldflags='-s -w' -o $(CURDIR)/$(@D)/ ./cmd/tanist ./cmd/tanistctl
	@rm -rf $(@D)/source

# Minutes the first time: Consul is a large program. Tests that need one of them wait for it while `make test` builds it (internal/testing/testtools).
tools: $(TOOLS)

bin/tools/%: internal/tools/%/go.mod internal/tools/%/go.sum
	@mkdir -p $(@D)
	@rm -f $@.failed
	$(GO) build -C internal/tools/$* -ldflags='-s -w' -o $(CURDIR)/$@ tool || { touch $@.failed; exit 1; }

packages-test:
	@scripts/install-packages test

packages-dist:
	@scripts/install-packages dist

packages-demo:
	@scripts/install-packages demo

clean:
	rm -rf bin out
