### Campaigns: long, and they pass or fail; most resume (SEED=7, BENCH=-h for their flags)

## many histories in the simulator, about 3.5 times SEEDS, from seed SEED on (SEEDS=20000)
# It resumes while the code is the same; SIM_RECORD=FILE goes on with the record of another version.
SEEDS ?= 20000
SIM_RECORD ?= out/sim/$(shell GOFLAGS='$(GOFLAGS)' CGO_ENABLED=0 $(GO) list -test -export -f '{{.BuildID}}' $(SIM) | cksum | cut -d' ' -f1).jsonl
sim:
	$(GOTEST) -timeout 0 -count=1 -run 'TestSeeds|TestUnfiredRules|TestMutants|TestReaders' -v $(SIM) \
		-args -sim.first=$(SEED) -sim.seeds=$(SEEDS) -sim.record=$(abspath $(SIM_RECORD))

## the hashes of 20 histories of each profile; a refactoring changes none
sim-hashes:
	@$(GOTEST) -count=1 -run '^TestSeeds$$' ./ha/hatest -v -args -sim.hashes=20 | grep '^hash '

## the states of the planner of synchronous replication (WORLDS=200000 WALKS=8000)
# The nearest WORLDS states for each setting, then WALKS random histories.
WORLDS ?= 200000
WALKS ?= 8000
explore:
	$(GOTEST) -timeout 24h -count=1 -v -run TestNothingIsLost ./ha/synchronous -args -synchronous.worlds=$(WORLDS) -rapid.checks=$(WALKS) -rapid.steps=60

## each pair of traits through each operation (TRAITS=tls,quorum OPERATIONS=crash)
# PG_BINS=DIR:DIR, PATRONI=DIR and PGBACKREST=PROGRAM add traits. BENCH=-list shows the plan.
setups: packages-test packages-route tools $(RELEASE:%=bin/release/%/tanist)
	$(GORUN) ./internal/testing/quickinitdb $(GORUN) ./campaigns setups -seed $(SEED) -traits '$(TRAITS)' -operations '$(OPERATIONS)' \
		-patroni '$(PATRONI)' -releases '$(subst $() ,:,$(RELEASE:%=bin/release/%))' $(BENCH)

## one cluster grows old through operations and faults, beside a calm one; root (HOURS=6)
# PROGRAMS=DIR runs other binaries. ROUNDS and SURROUNDINGS replace the draws; BENCH=-list names them.
HOURS ?= 6
SOAK_BINS = $(or $(subst :, ,$(PG_BINS)),$(FORMAT_BINS))
SOAK_TOOLS ?= /opt/tanist-tests/newest-tools/bin
SOAK_RELEASE = $(if $(PROGRAMS),,bin/release/$(lastword $(RELEASE)))
SOAK_RUN = PG_BINS=$(subst $() ,:,$(SOAK_BINS)) $(GORUN) ./campaigns setups $@ -seed $(SEED) -dir $(OUT)/$@ \
	-tools '$(subst $() ,:,$(SOAK_TOOLS))' -programs '$(PROGRAMS)' -release '$(SOAK_RELEASE)' \
	-surroundings '$(SURROUNDINGS)'
soak: soak-needs
	$(SOAK_RUN) -for $(HOURS)h -rounds '$(ROUNDS)' $(BENCH)

## each awkward state meets each event, and each call fails once; root, 16 hours (SAMPLE=20 CELLS=frozen SHARE=1/7)
# PROGRAMS and SURROUNDINGS work as for the soak. BENCH=-list names the cells.
matrix: PARALLEL = 3
matrix: soak-needs
	$(SOAK_RUN) -cells '$(CELLS)' -sample $(or $(SAMPLE),0) -share '$(SHARE)' -parallel $(PARALLEL) $(BENCH)

soak-needs: packages-test bin/tools/consul bin/tools/etcd35 \
		$(SOAK_BINS:%=%/postgres) $(SOAK_TOOLS:%=%/pgbackrest) $(SOAK_RELEASE:%=%/tanist)
	@scripts/install-packages soak

## all hosts are lost at random moments, and each rebuild must have what pgBackRest alone restores; root (TIMES=5)
# Each time is four rounds of the soak, whose variables apply.
TIMES ?= 5
disasters:
	$(MAKE) --no-print-directory soak ROUNDS=disaster,disaster-failover,disaster,disaster-backup BENCH='-times $(TIMES) $(BENCH)'

/opt/tanist-tests/newest-tools/bin/pgbackrest:
	scripts/install-newest-tools /opt/tanist-tests/newest-tools

## ordinary accidents on the README's cluster; root, under an hour (CELLS=full-disk PARALLEL=3)
# PATRONI=DIR runs Patroni instead, and PROGRAMS=DIR other binaries. BENCH=-list shows the cells.
PARALLEL ?= 1
accidents: packages-test
	$(GORUN) ./campaigns accidents -cells '$(CELLS)' -parallel $(PARALLEL) -out $(OUT)/accidents \
		-patroni '$(PATRONI)' -programs '$(PROGRAMS)' $(BENCH)

# The short round of `make test-all`, where PATRONI adds tests and must not replace tanist.
accidents-short:
	$(MAKE) --no-print-directory accidents PATRONI= BENCH='-again failed' \
		CELLS='power-cut.primary.*busy|sigterm-all.*async|full-disk.all.async|first-dns-down|partition.primary.strict|late-disk.standby'

# The other groups of cells. They need root too, and Patroni cannot run them.
CELLS_OF = $(GORUN) ./campaigns accidents -group $(1) -cells '$(CELLS)' -parallel $(PARALLEL) -out $(OUT)/accidents \
	-programs '$(PROGRAMS)' -again $(2) $(BENCH)

## full and hanging disks, and other unhealthy servers, must have their findings (CELLS=disk-full)
sick: packages-test
	$(call CELLS_OF,sick,failed)

## `tanistctl events` and `explain` must name the cause of each fault (CELLS=switchover)
explain: packages-test
	$(call CELLS_OF,explain,failed)

## a healthy cluster under load, in which nothing may happen; an hour per cell (BENCH='-for 10m -busy 4')
bench-calm: packages-test
	$(call CELLS_OF,calm,all)

## five members in three sites, each lost in turn; about an hour (CELLS=quorum)
sites: packages-test
	$(call CELLS_OF,sites,failed)

# The short round of `make test-all`.
sites-short:
	$(MAKE) --no-print-directory sites CELLS='^seoul-(power.primary|partition.control).*sites$$$$|^tokyo-partition.changing.*quorum'

## random faults on real processes; about an hour (FAULTS=500)
FAULTS ?= 500
faults: packages-test build
	@mkdir -p $(OUT)/faults
	$(GORUN) ./campaigns faults -faults $(FAULTS) -seed $(SEED) -json $(OUT)/faults/seed-$(SEED).jsonl $(BENCH)

## the same in the synchronous modes, with an independent checker
faults-synchronous: packages-test build
	@mkdir -p $(OUT)/faults
	$(GORUN) ./campaigns faults -mode synchronous -faults $(FAULTS) -seed $(SEED) -json $(OUT)/faults/synchronous-$(SEED).jsonl -acks $(OUT)/faults/acks-$(SEED) $(BENCH); \
	code=$$?; $(GORUN) ./campaigns check $(OUT)/faults/acks-$(SEED)/*.log && exit $$code

## the same on Kubernetes, FAULTS on each kind of objects
faults-kubernetes: packages-test build $(APISERVER)
	@mkdir -p $(OUT)/faults
	for store in kubernetes kubernetes-endpoints; do \
		$(GORUN) ./campaigns faults -store $$store -faults $(FAULTS) -seed $(SEED) -json $(OUT)/faults/$$store-$(SEED).jsonl -logs $(OUT)/faults/$$store $(BENCH) || exit; \
	done

## agents and hosts killed in the middle of their work (POINTS=200)
POINTS ?= 200
points: packages-test
	CI=true TIER=all $(GOTEST) -timeout 0 -count=1 -v -run TestPoints ./e2e -args -points=$(POINTS) -points.seed=$(SEED)

## a backup each minute, through failovers and outages of the DCS and the repository (MINUTES=30)
MINUTES ?= 30
backups: packages-test
	CI=true $(GOTEST) -timeout 0 -count=1 -v -run TestBackupsUnderFaults ./e2e -args -backups.minutes=$(MINUTES)

## former leaders with WAL of their own must rejoin (DIVERGENCES=100)
DIVERGENCES ?= 100
divergences: packages-test
	@mkdir -p $(OUT)/divergences
	$(GORUN) ./campaigns divergences -n $(DIVERGENCES) -seed $(SEED) -json $(OUT)/divergences/seed-$(SEED).jsonl $(BENCH)

## the guard at ttl 3 against 500 busy backends; root
bench-overload: packages-test bin/release/858ce62f/tanist
	$(GORUN) ./campaigns overload $(BENCH)
