# `make help-all` lists the targets: a line with ### begins a group, and one with ## describes the
# next target. `make` alone lists those in EVERYDAY.
# Nothing here needs more than Go, make and, to install what is missing, root or sudo.

export GO ?= go
# Debian leaves these out of an ordinary user's PATH, and HAProxy and PgBouncer are there.
export PATH := $(PATH):/usr/sbin:/sbin
# Programs, checks and tests are compiled alike, so only the race detector compiles anything twice.
export CGO_ENABLED := 0
# -buildvcs=false: a clone that belongs to another user must build as well.
# -dwarf=false: the linker drops debug information anyway, and it is a quarter of the compiler's work.
export GOFLAGS := -buildvcs=false -trimpath -gcflags=all=-dwarf=false
# Go's tools spend a sixth less CPU time with a larger heap. Tests must not inherit this.
LARGE_HEAP := GOGC=400 GOMEMLIMIT=4GiB
GOBUILD := $(GO) build -ldflags='-s -w'
GOTEST := $(GO) test -timeout 30m
GOTOOL := $(GO) tool -modfile=internal/tools/go.mod
GORUN := $(GO) run
# Runs tests as `go test` does, and records their results. Those that CLAIMS names must not be skipped in CI.
EVIDENCE := $(GORUN) ./internal/check/evidence
RECORD := out/tests.json
CLAIMS := docs/internals/evidence.md\#-Kubernetes
KUBERNETES_CLAIMS := docs/internals/evidence.md\#Kubernetes
# Where the campaigns keep their records.
OUT ?= out
SEED ?= 1

# How much is tested: quick, regular or all. THOROUGH=1 is the former name of all.
export TIER ?= $(if $(THOROUGH),all,regular)

# The tag and the commit of each release.
RELEASE_TAGS := v0.1.0=732c243 v0.2.0=c1d8c39 v0.3.0=858ce62f v0.4.0=a7129f04 v0.5.0=7e98a92a \
	v0.6.0=318892b2 v0.7.0=eed64503
RELEASE ?= $(foreach pair,$(RELEASE_TAGS),$(lastword $(subst =, ,$(pair))))
RELEASE_DIRS = $(subst $() ,:,$(RELEASE:%=$(CURDIR)/bin/release/%))

# Servers of other projects that tests run, each built from a module of its own.
TOOLS := $(patsubst internal/tools/%/go.mod,bin/tools/%,$(wildcard internal/tools/*/go.mod))

# Benchmarks and set-ups use Kubernetes once `make test-kubernetes` has installed it.
KUBERNETES := $(CURDIR)/bin/kubernetes/bin/kube-apiserver
APISERVER := $(abspath $(or $(KUBE_APISERVER),$(KUBERNETES)))
test-kubernetes test-upgrade faults-kubernetes: override export KUBE_APISERVER := $(APISERVER)
bench-dcs bench-failover setups test-dist: override export KUBE_APISERVER := \
	$(if $(KUBE_APISERVER),$(APISERVER),$(wildcard $(KUBERNETES)))
test-quick: override export KUBE_APISERVER :=

EVERYDAY := demo build package dist clean test-quick test test-slow test-all check test-kubernetes \
	sim setups accidents faults help-all

help: ONLY := $(EVERYDAY)
help help-all:
	@awk -F: -v only='$(ONLY)' '/^### / { group = "\n" substr($$0, 5) "\n" } /^## / { text = substr($$0, 4) } \
		text && /^[a-z-]+:/ { if (!only || index(" " only " ", " " $$1 " ")) \
			{ printf "%s  %-19s %s\n", group, $$1, text; group = "" }; text = "" }' $(MAKEFILE_LIST)

### Start here

## a failover and a switchover on this machine (DEMO=--once ends by itself)
demo: packages-demo
	@echo "Building the programs. The first time this takes minutes, as etcd is a part of them."
	@scripts/patiently "still compiling" $(MAKE) --no-print-directory build
	bin/tanist demo $(DEMO)

## bin/tanist and bin/tanistctl
build:
	$(GOBUILD) -o bin/ ./cmd/tanist ./cmd/tanistctl

## the packages for this machine, in out/dist
package: DIST = -only linux/$(shell $(GO) env GOHOSTARCH)
package: dist

## those of all platforms, with archives, in out/dist (DIST='-only linux/amd64'; SIGNING_KEY=FILE adds signatures and repositories)
dist: bin/nfpm $(if $(SIGNING_KEY),packages-sign)
	rm -rf out/dist
	$(GORUN) ./packaging $(if $(SIGNING_KEY),-for-signing) $(DIST)
	$(if $(SIGNING_KEY),scripts/sign-dist out/dist '$(SIGNING_KEY)')

## remove bin and out
clean:
	rm -rf bin out

## list all targets: the parts of the tests, more campaigns, and the benchmarks
help-all:

include scripts/make/tiers.mk scripts/make/parts.mk scripts/make/tests.mk \
	scripts/make/campaigns.mk scripts/make/benchmarks.mk

# The rest installs and builds what the targets need.

packages-demo packages-core packages-test packages-route packages-recipes packages-repositories packages-monitoring packages-ui packages-dist packages-sign packages-guests:
	@scripts/install-packages $(@:packages-%=%)

packages-recipes: packages-route
packages-dist: packages-sign

# To compile Consul faster: no inlining, no Envoy validators, and no optimization of unused code.
bin/tools/consul: TOOL_FLAGS := -tags disable_pgv -gcflags='github.com/...=-dwarf=false -l' \
	$(foreach unused,github.com/envoyproxy github.com/cncf github.com/aws k8s.io,-gcflags='$(unused)/...=-dwarf=false -N -l')

# With the lowest priority, since .ci/run runs tests at the same time.
bin/tools/%: internal/tools/%/go.mod internal/tools/%/go.sum
	@mkdir -p $(@D)
	$(LARGE_HEAP) nice -n 19 $(GO) build -C internal/tools/$* $(TOOL_FLAGS) -ldflags='-s -w' -o $(CURDIR)/$@ tool

bin/nfpm: packaging/nfpm/go.mod packaging/nfpm/go.sum
	$(GO) build -C packaging/nfpm -ldflags='-s -w' -o $(CURDIR)/$@ tool

## tags the commits of all earlier releases; an existing tag must name the same commit
release-tags:
	@set -e; for pair in $(RELEASE_TAGS); do \
		tag=$${pair%=*}; commit=$$(git rev-parse --verify "$${pair#*=}^{commit}"); \
		[ "$$(git rev-parse -q --verify "refs/tags/$$tag^{commit}")" = "$$commit" ] || \
			git tag -a "$$tag" -m "tanist $${tag#v}" "$$commit"; \
	done

# The programs of an earlier release, from the history.
bin/release/%/tanist:
	@rm -rf $(@D) && mkdir -p $(@D)/source
	git archive $* | tar -x -C $(@D)/source
	$(GO) build -C $(@D)/source -ldflags='-s -w' -o $(CURDIR)/$(@D)/ ./cmd/tanist ./cmd/tanistctl
	@rm -rf $(@D)/source

$(KUBERNETES) $(dir $(KUBERNETES))kubectl:
	scripts/install-kubernetes $(CURDIR)/bin/kubernetes

bin/minio/bin/minio:
	scripts/install-minio $(CURDIR)/bin/minio

/opt/tanist-tests/postgresql-%/bin/postgres:
	scripts/install-postgres $* /opt/tanist-tests/postgresql-$*

# The underscore keeps the go command out of it.
out/_debian-root: scripts/debian-root | packages-dist
	scripts/debian-root $@

out/_deployer-root: scripts/deployer-root | packages-dist
	scripts/deployer-root $@

out/_guest: scripts/guest-root | packages-guests
	scripts/guest-root $@

# A target without a slash is no file.
.PHONY: $(shell sed -n 's/^\([a-z][a-z -]*\):.*/\1/p' $(MAKEFILE_LIST))
