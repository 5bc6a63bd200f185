# How the tests are divided between `make test` and `make test-slow`. Each selection is used twice,
# to run and to leave out, so every test runs in one of the two.

# $(call marked,MARK,DIRECTORY) matches the tests whose comment ends with //tier:MARK.
marked = '$(or $(shell scripts/marked-tests $(1) $(2)),$(error cannot divide the tests of $(2)))'
# The tests of e2e and postgres/instance in `make test`. It has no Consul, etcd 3.5 or 3.6, ZooKeeper or Barman.
CORE_CLUSTER_TESTS = $(call marked,core,e2e)
CORE_INSTANCE_TESTS = $(call marked,core,postgres/instance)
# The tests of the simulator in `make test-slow`.
SLOW_SIM_TESTS = $(call marked,slow,ha/hatest)
# These pass megabytes through etcd, which costs minutes under the race detector.
NO_RACE_TESTS = $(call marked,norace,dcs/embedetcd)
# Whole packages in `make test-slow`. The longest come first.
CAMPAIGNS := ./campaigns/... ./bench/... ./internal/testing/testcluster/...
SLOW_SERVERS := ./dcs/embedetcd ./dcs/etcd3 ./ha/guard ./dcs/zookeeper \
	./internal/etcd/etcdmember ./internal/config/wire ./ha/guard/hangtest ./examples/agent \
	./examples/failover ./examples/custombackend/... ./internal/testing/servertest ./internal/testing/quickinitdb
# These follow the campaigns, so that all jobs of `make test-slow` end at about the same time.
LATE_SERVERS := ./dcs/consul ./internal/testing/modeltest ./ha/drivertest

SIM := ./ha/hatest/...
CHECKS := ./internal/check/layering ./internal/check/released
# The code under test starts no goroutines, so the race detector would only slow these.
SEQUENTIAL := ./config ./ha/synchronous
# All other packages are in `make test`.
OTHERS = scripts/other-packages $(1) ./e2e ./postgres/instance $(SIM) $(CHECKS) $(SEQUENTIAL) \
	$(CAMPAIGNS) $(SLOW_SERVERS) $(LATE_SERVERS)

QUICK_INITDB := $(GORUN) ./internal/testing/quickinitdb
# The linter makes the checks of go vet, so go test need not. -toolexec gives the larger heap to the
# compiler and the linker, and not to the tests.
# A test that lacks a privilege or a program is skipped, unless the variable CI is set.
TESTS = $(EVIDENCE) run $(RECORD) '$(CLAIMS)' -timeout 40m -vet=off -toolexec 'env $(LARGE_HEAP)'
# The race detector would slow the simulator too much, and sees nothing of the processes that the
# tests of clusters start. By default, it makes each process wait a second before it exits.
RACE_TESTS = CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(TESTS) -race
# `make test` uses it only with RACE=1, because it compiles all code a second time.
UNIT_TESTS = $(if $(RACE),$(RACE_TESTS),$(TESTS))
# Follows a command that runs tests, and keeps its exit code.
AND_SUMMARY = ; code=$$?; $(EVIDENCE) summary $(RECORD) && exit $$code
# Compiles packages with their tests into Go's cache, and links nothing.
COMPILE := $(LARGE_HEAP) $(GO) list -export -test -f '{{""}}'

test-clusters test-instance test-servers test-cached slow-clusters slow-campaigns slow-servers: override export KUBE_APISERVER :=

### Checks, and the parts of `make test`

## formatting, go vet, the linter, the import rules and the released API
check: vet lint cross

## formatting and go vet
vet: formatting
	$(LARGE_HEAP) $(GO) vet ./...

formatting:
	@unformatted=$$(gofmt -l $$(git ls-files '*.go' 2>/dev/null || find . -name '*.go')); \
	if [ -n "$$unformatted" ]; then echo "gofmt would change:"; echo "$$unformatted"; exit 1; fi

# The linter's cache names files by path. Entries of a deleted clone would be reported as findings.
export GOLANGCI_LINT_CACHE ?= $(CURDIR)/out/_lint-cache

## golangci-lint with the checks of go vet, go.mod, the import rules and the released API
# It builds the linter, unless LINTER names one. That must have been built with this release of Go.
lint: RECORD := out/lint.json
lint:
	@rm -f $(RECORD)
	$(GO) mod tidy -diff
	$(LARGE_HEAP) nice -n 19 $(or $(LINTER),$(GOTOOL) golangci-lint) run ./...
	$(TESTS) -count=1 $(CHECKS)

## compile tanistctl for macOS and Windows (`make lint` only checks its types)
cross:
	GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./cmd/tanistctl
	GOOS=windows GOARCH=amd64 $(GO) build -o /dev/null ./cmd/tanistctl

## the tests that docs/internals/evidence.md names exist, and CI runs them
evidence:
	$(EVIDENCE) check '$(CLAIMS)' .
	$(EVIDENCE) check '$(KUBERNETES_CLAIMS)' '$(KUBERNETES_TESTS)'

## the core of the end-to-end tests
test-clusters:
	$(TESTS) -count=1 -run $(CORE_CLUSTER_TESTS) ./e2e

## the core of the tests of postgres/instance
test-instance:
	$(UNIT_TESTS) -count=1 -run $(CORE_INSTANCE_TESTS) ./postgres/instance

## the simulator's scenarios
# No `nice`: beside other work, it would never end.
test-sim:
	$(TESTS) -skip $(SLOW_SIM_TESTS) $(SIM)

## the packages that need no race detector
test-sequential:
	$(TESTS) -count=1 $(SEQUENTIAL)

## the other packages whose tests start programs
# No `nice`: their stores have leases and elections, which fail if other work starves them.
test-servers:
	packages=$$($(call OTHERS,uncached)) && $(UNIT_TESTS) -p 3 -count=1 $$packages

## all other packages, with Go's test cache
test-cached:
	packages=$$($(call OTHERS,cached)) && $(UNIT_TESTS) -p 2 $$packages

# A compiler beside a cluster would make it miss its deadlines.
compile-tests:
	$(LARGE_HEAP) $(GO) build ./cmd/... ./internal/testing/testcluster/reaper
	$(COMPILE) ./e2e $(SIM) $(SEQUENTIAL)
	packages=$$($(call OTHERS,uncached) && $(call OTHERS,cached)) && \
		$(if $(RACE),CGO_ENABLED=1 $(COMPILE) -race,$(COMPILE)) ./postgres/instance $$packages

# What several jobs would otherwise compile at the same time.
plain-build:
	$(LARGE_HEAP) $(GO) build ./cmd/... ./ha/hatest ./internal/testing/...

race-build:
	CGO_ENABLED=1 $(LARGE_HEAP) $(GO) build -race ./cmd/... ./postgres/pgtest

### Parts of `make test-slow`

## the servers that tests build, in bin/tools
# Consul takes minutes to build.
tools: $(TOOLS)

## the other end-to-end tests
slow-clusters: tools
	$(TESTS) -count=1 -skip $(CORE_CLUSTER_TESTS) ./e2e

## the other tests of postgres/instance; campaigns, benchmarks, Consul and the model of PostgreSQL
# One after the other: more servers at once would miss their deadlines on two cores.
slow-campaigns: tools race-build
	$(RACE_TESTS) -count=1 -skip $(CORE_INSTANCE_TESTS) ./postgres/instance
	$(TESTS) -count=1 -p 1 $(CAMPAIGNS)
	$(RACE_TESTS) -count=1 -p 1 $(LATE_SERVERS)

## etcd, ZooKeeper, the guard and the examples, most under the race detector
slow-servers: tools race-build
	$(RACE_TESTS) -count=1 -p 2 -skip $(NO_RACE_TESTS) $(SLOW_SERVERS)
	$(TESTS) -count=1 -run $(NO_RACE_TESTS) ./dcs/embedetcd

## the simulator's seeds; it must also catch each mutant of the rules
# The simulator has no deadlines, so it gets the lowest priority.
slow-sim:
	nice -n 19 $(TESTS) -run $(SLOW_SIM_TESTS) $(SIM)
