# The top tier: all tests on the oldest and the newest PostgreSQL, and a short round of each campaign. It needs root, and takes hours. It goes on where it
# was interrupted, as long as the code is the same; ALL_RECORD=DIR names the record of another version to go on with.
# One part: make test-all PARTS=oldest. PATRONI=DIR and PGBACKREST=PROGRAM add tests; internal/check/evidence/skips.txt lists what may be skipped.

# Not in the checkout, which the user postgres may be unable to read.
PG_OLDEST ?= /opt/tanist-tests/postgresql-14/bin
PG_NEWEST ?= /opt/tanist-tests/postgresql-18/bin
ALL_RECORD ?= out/all/$(shell { git rev-parse HEAD; git diff HEAD; git ls-files -oz --exclude-standard | xargs -0r cat; } | cksum | cut -d' ' -f1)
PARTS ?= check newest oldest packaged test-dist explore points sick explain divergences faults faults-synchronous faults-kubernetes
SHORT_ROUNDS := WORLDS=20000 WALKS=1000 POINTS=20 DIVERGENCES=5 FAULTS=15

test-all: packages-test packages-recipes tools $(APISERVER) $(PG_OLDEST)/postgres $(PG_NEWEST)/postgres $(RELEASE:%=bin/release/%/tanist)
	@scripts/install-packages monitoring && scripts/install-packages ui
	@record=$(ALL_RECORD); mkdir -p $$record; failed=; \
	for part in $(PARTS); do \
		[ ! -e $$record/$$part.passed ] || { echo "== $$part has passed before"; continue; }; \
		echo "== $$part"; \
		$(MAKE) --no-print-directory $$part TIER=all ALL_RECORD=$$record OUT=$$record $(SHORT_ROUNDS) && touch $$record/$$part.passed || failed="$$failed $$part"; \
	done; \
	[ -z "$$failed" ] || { echo "failed:$$failed (hint: the same command repeats only what is left)" >&2; exit 1; }

/opt/tanist-tests/postgresql-%/bin/postgres:
	scripts/install-postgres $* /opt/tanist-tests/postgresql-$*

.PHONY: newest oldest packaged
newest: bin := $(PG_NEWEST)
newest: packages = $$($(GO) list ./...)
oldest: bin := $(PG_OLDEST)
oldest: packages = $$($(GO) list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | grep -e /pgtest -e /testcluster | cut -d' ' -f1)
newest oldest:
	CI=true PG_BINS=$(bin) UPGRADE_BINS=$(PG_OLDEST):$(PG_NEWEST) KUBE_APISERVER=$(APISERVER) TANIST_RELEASE=$(RELEASE_DIRS) PATRONI="$(abspath $(PATRONI))" \
		$(EVIDENCE) resume $(ALL_RECORD)/$@.json $(packages) -- -timeout 4h -count=1
	$(EVIDENCE) skips $(ALL_RECORD)/$@.json internal/check/evidence/skips.txt

# The tests that need the distribution's own PostgreSQL.
packaged:
	CI=true PG_BINS= $(EVIDENCE) resume $(ALL_RECORD)/$@.json $$($(GO) list ./e2e) -- -timeout 1h -count=1 -run TestMembersPage
	$(EVIDENCE) skips $(ALL_RECORD)/$@.json /dev/null
