### Tests, in three tiers

## the tests that start no server; under two minutes
# Some examples start one, and an example cannot skip. Many tests wait, so four packages run at once.
test-quick:
	$(GOTEST) -short -skip '^Example' -p 4 ./...

## real servers and clusters, and the simulator's scenarios; installs what it needs (RACE=1)
test: test-$(TIER)

test-regular: $(if $(RACE),packages-test,packages-core) evidence formatting
	@rm -f $(RECORD)
	@scripts/patiently "compiling the tests" $(MAKE) -s compile-tests
	@$(QUICK_INITDB) $(MAKE) -s -k -j3 test-clusters test-servers test-instance test-cached test-sequential \
		test-sim $(AND_SUMMARY)

## the slow tests that `make test` leaves out, such as those of each DCS; builds Consul
test-slow: RECORD := out/slow.json
test-slow: packages-test evidence
	@rm -f $(RECORD)
	$(MAKE) -j tools plain-build race-build
	$(QUICK_INITDB) $(MAKE) -j RECORD=$(RECORD) slow-clusters slow-campaigns slow-servers slow-sim $(AND_SUMMARY)

# Not in the checkout, which the user postgres may be unable to read.
PG_OLDEST ?= /opt/tanist-tests/postgresql-14/bin
PG_NEWEST ?= /opt/tanist-tests/postgresql-19/bin
CODE_CHECKSUM = $(shell { git rev-parse HEAD; git diff HEAD; git ls-files -oz --exclude-standard | xargs -0r cat; } | cksum | cut -d' ' -f1)
ALL_RECORD ?= out/all/$(CODE_CHECKSUM)
PARTS ?= check formats newest oldest packaged test-repositories test-dist test-disaster explore points accidents-short sites-short sick explain divergences faults faults-synchronous faults-kubernetes
SHORT_ROUNDS := WORLDS=20000 WALKS=1000 POINTS=20 DIVERGENCES=5 FAULTS=15

## a major upgrade to the newest PostgreSQL, and our readers of its WAL (PG_NEWEST=DIR)
test-newest: RECORD := out/newest.json
test-newest: packages-test $(PG_NEWEST)/postgres
	@rm -f $(RECORD)
	$(MAKE) -k -j RECORD=$(RECORD) newest-upgrade newest-wal $(AND_SUMMARY)

newest-upgrade:
	UPGRADE_BINS=$(firstword $(wildcard /usr/lib/postgresql/*/bin) $(PG_OLDEST)):$(PG_NEWEST) \
		$(TESTS) -count=1 -run $(call marked,newest,e2e) ./e2e

newest-wal:
	PG_BINS=$(PG_NEWEST) $(UNIT_TESTS) -count=1 -p 1 ./postgres ./postgres/instance/internal/datadir \
		./postgres/instance/internal/slots
	PG_BINS=$(PG_NEWEST) $(UNIT_TESTS) -count=1 -run $(call marked,newest,postgres/instance) ./postgres/instance

## everything else that can fail, on PostgreSQL 14 and 19; root, hours, resumes (PARTS=oldest)
# It resumes while the code is the same; ALL_RECORD=DIR goes on with the record of another version.
# PATRONI=DIR and PGBACKREST=PROGRAM add tests. internal/check/evidence/skips.txt lists allowed skips.
test-all: packages-test packages-recipes packages-monitoring packages-ui tools $(APISERVER) \
		$(PG_OLDEST)/postgres $(PG_NEWEST)/postgres $(RELEASE:%=bin/release/%/tanist)
	@record=$(ALL_RECORD); mkdir -p $$record; failed=; \
	for part in $(PARTS); do \
		[ ! -e $$record/$$part.passed ] || { echo "== $$part has passed before"; continue; }; \
		echo "== $$part"; \
		$(MAKE) --no-print-directory $$part TIER=all ALL_RECORD=$$record OUT=$$record $(SHORT_ROUNDS) && \
			$(MAKE) --no-print-directory $$record/$$part.passed || failed="$$failed $$part"; \
	done; \
	[ -z "$$failed" ] || { echo "failed:$$failed (hint: the same command repeats only what is left)" >&2; exit 1; }

# `make -n` runs a line that calls make, so a plain touch there would record parts that never ran.
%.passed:
	@touch $@

## a cluster whose hosts are all lost comes back from S3, with power cuts; root
test-disaster: bin/minio/bin/minio $(PG_OLDEST)/postgres
	MINIO=$(CURDIR)/bin/minio/bin/minio PG_OLDEST=$(PG_OLDEST) $(MAKE) test-dist RUN=TestDisaster

newest: bin := $(PG_NEWEST)
newest: packages = $$($(GO) list ./...)
oldest: bin := $(PG_OLDEST)
oldest: packages = $$($(GO) list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | grep -e /pgtest -e /testcluster | cut -d' ' -f1)
newest oldest:
	CI=true PG_BINS=$(bin) UPGRADE_BINS=$(PG_OLDEST):$(PG_NEWEST) KUBE_APISERVER=$(APISERVER) TANIST_RELEASE=$(RELEASE_DIRS) PATRONI="$(abspath $(PATRONI))" \
		$(EVIDENCE) resume $(ALL_RECORD)/$@.json $(packages) -- -timeout 4h -count=1
	$(EVIDENCE) skips $(ALL_RECORD)/$@.json internal/check/evidence/skips.txt

FORMAT_BINS ?= $(PG_OLDEST) $(patsubst %,/opt/tanist-tests/postgresql-%/bin,15 16 17 18) $(PG_NEWEST)

## our readers of WAL, pg_control and slots against the programs of each PostgreSQL version
formats: $(FORMAT_BINS:%=%/postgres)
	CI=true PG_BINS=$$(echo $(FORMAT_BINS) | tr ' ' :) $(GOTEST) -count=1 -run TestFormats \
		./postgres/instance/internal/datadir ./postgres/instance/internal/slots

# The tests that need the distribution's own PostgreSQL.
packaged:
	CI=true PG_BINS= TANIST_RELEASE=$(RELEASE_DIRS) $(EVIDENCE) resume $(ALL_RECORD)/$@.json $$($(GO) list ./e2e) -- \
		-timeout 1h -count=1 -run 'Test(MembersPage|ReadmeClusterIsClosed|ToolsWithoutMajority|UpgradeCloseAndChangeMembers|UpgradeJoinedCluster)'
	$(EVIDENCE) skips $(ALL_RECORD)/$@.json /dev/null
