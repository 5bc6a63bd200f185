### Tests of one area; most need root

## on a real kube-apiserver; .ci/run calls this too (KUBE_APISERVER=PATH)
# Without a path, micromamba installs one. TIER=all adds longer tests, and PATRONI=DIR a migration.
test-kubernetes: RECORD := out/kubernetes.json
test-kubernetes: packages-test $(APISERVER)
	@rm -f $(RECORD)
	$(EVIDENCE) run $(RECORD) '$(KUBERNETES_CLAIMS)' -timeout 30m -vet=off -count=1 -p 1 ./internal/testing/kubetest ./dcs/kubernetes/...
	PATRONI="$(abspath $(PATRONI))" $(EVIDENCE) run $(RECORD) '$(KUBERNETES_CLAIMS)' -timeout 60m -vet=off -count=1 -p 1 -run 'TestKubernetes|TestManifests' ./packaging ./e2e $(AND_SUMMARY)

# What the two commands above run, as DIRECTORY.TEST.
KUBERNETES_TESTS := ^internal/testing/kubetest\.|^dcs/kubernetes[./]|^(packaging|e2e)\.Test(Kubernetes|Manifests)

## rolling upgrades from each release, on each store (RELEASE=c1d8c39; with a keeper if PG_BINS=DIR15:DIR17)
test-upgrade: packages-test tools $(APISERVER) $(RELEASE:%=bin/release/%/tanist)
	CI=true TIER=all TANIST_RELEASE=$(RELEASE_DIRS) PG_BINS= UPGRADE_BINS="$(PG_BINS)" $(GOTEST) -timeout 0 -count=1 -v -run TestUpgrade ./e2e

## the tests that run PostgreSQL, on other versions (PG_BINS=DIR:DIR)
test-majors: packages-test tools
	@test -n "$(PG_BINS)" || { echo "name the bin folders of the other versions: make test-majors PG_BINS=DIR:DIR" >&2; exit 2; }
	CI=true TIER=all PG_BINS="$(PG_BINS)" $(GOTEST) -count=1 ./postgres/... ./internal/... ./cmd/... ./e2e/...

## major upgrades, by command and by hand, from each version to the next (PG_BINS=DIR15:DIR17)
test-major-upgrade: packages-test tools
	@test -n "$(PG_BINS)" || { echo "name the bin folders of two or more versions: make test-major-upgrade PG_BINS=DIR:DIR" >&2; exit 2; }
	CI=true UPGRADE_BINS="$(PG_BINS)" $(GOTEST) -timeout 0 -count=1 -v -run TestMajorUpgrade ./postgres/instance ./e2e

## from Patroni 4.1 and back, and the same scenarios on both (PATRONI=DIR)
# docs/benchmarks.md says what DIR is.
test-patroni: packages-test
	@test -n "$(PATRONI)" || { echo "name the folder of Patroni 4.1: make test-patroni PATRONI=DIR" >&2; exit 2; }
	CI=true PATRONI="$(abspath $(PATRONI))" $(GOTEST) -timeout 0 -count=1 -v -run TestPatroni ./e2e

IN_NAMESPACES := -exec 'unshare --net --mount --pid --mount-proc --kill-child'

## the packages on new Debian machines, and the image (RUN=TestContainer)
# It downloads Debian once. The tests get namespaces of their own, so nothing outlives them.
# TestManifests needs a network, and belongs to test-kubernetes.
test-dist: dist out/_debian-root
	TANIST_DIST=$(CURDIR)/out/dist $(GOTEST) -timeout 2h -count=1 -v -run '$(RUN)' -skip TestManifests $(IN_NAMESPACES) ./packaging

## kubelets, Docker, the kernel's watchdog and SELinux, in QEMU guests; an idle amd64 machine, resumes
# It resumes while the code is the same. The tests with one guest run two at a time.
test-guests: packages-test packages-guests package out/_guest $(dir $(APISERVER))kubectl
	@record=$(abspath $(OUT))/guests/$(CODE_CHECKSUM); echo "the logs go to $$record"; code=0; \
	$(MAKE) -s -k -j guests-others guests-watchdog TANIST_GUESTS=$$record || code=$$?; \
	$(MAKE) -s guests-kubelets TANIST_GUESTS=$$record && [ $$code = 0 ] && rm -f $$record/images.qcow2

guests-others: GUEST_TESTS := Compose|SELinux
guests-watchdog: GUEST_TESTS := Watchdog
guests-kubelets: GUEST_TESTS := Kubernetes
guests-others guests-watchdog guests-kubelets:
	CI=true TANIST_DIST=$(CURDIR)/out/dist KUBE_APISERVER=$(APISERVER) $(EVIDENCE) resume $(TANIST_GUESTS)/$@.json \
		$$($(GO) list ./packaging) -- -timeout 3h -vet=off -count=1 -v -run '^TestGuest($(GUEST_TESTS))$$' $(IN_NAMESPACES)

## autobase's playbooks with Patroni and with tanist (AUTOBASE=CHECKOUT RUN=tanist/restore)
# Each cluster that RUN=AGENT/deploy has made stays in out/_autobase, and the other playbooks begin with a copy of it.
test-autobase: DEPLOYER_TEST = TestAutobase
## Pigsty's roles for a cluster and its restore (PIGSTY=CHECKOUT RUN=tanist)
test-pigsty: DEPLOYER_TEST = TestPigsty
test-autobase test-pigsty: DIST ?= -only linux/$(shell $(GO) env GOARCH)
test-autobase test-pigsty: dist out/_deployer-root
	@test -d '$(AUTOBASE)$(PIGSTY)' || { echo "name one checkout: AUTOBASE=DIR or PIGSTY=DIR" >&2; exit 2; }
	AUTOBASE='$(abspath $(AUTOBASE))' PIGSTY='$(abspath $(PIGSTY))' TANIST_DIST=$(CURDIR)/out/dist $(GOTEST) -timeout 4h -count=1 -v \
		-run '$(DEPLOYER_TEST)/$(RUN)' $(IN_NAMESPACES) ./packaging

## the recipes of docs/applications.md under writing clients (PGBOUNCER=PROGRAM)
test-route: packages-recipes
	CI=true TIER=all $(GOTEST) -count=1 -v -run TestRoute ./e2e

## the recipes of docs/backup-repositories.md: S3, and Barman over SSH (MINIO=PATH)
# Without a path, micromamba installs one. The servers run in network namespaces with no route out.
test-repositories: packages-test packages-repositories $(or $(MINIO),bin/minio/bin/minio)
	CI=true TIER=all PG_BINS= MINIO=$(abspath $(or $(MINIO),bin/minio/bin/minio)) $(GOTEST) -timeout 1h -count=1 -v -run TestRepository ./e2e

## the guides that create a cluster and change its members
test-members: packages-test
	CI=true TIER=all $(GOTEST) -timeout 0 -count=1 -v -run TestMembersPage ./e2e

## the longer tests of set-ups (PG_BINS=DIR)
test-setups: packages-test tools
	CI=true TIER=all $(GOTEST) -timeout 0 -count=1 -v -run TestSetup ./e2e

## doctor must name the cause in each broken cluster (PATRONI=DIR)
test-doctor: packages-test bin/release/c1d8c39/tanist
	CI=true TIER=all PATRONI="$(abspath $(PATRONI))" TANIST_RELEASE=$(CURDIR)/bin/release/c1d8c39 $(GOTEST) -count=1 -v -run TestDoctor ./e2e

## the alerts and the dashboard on a real Prometheus
test-monitoring: packages-test packages-monitoring
	CI=true TIER=all $(GOTEST) -count=1 -v -run TestMonitoring ./e2e

## the status page in Chromium (SCREENSHOTS=DIR)
test-ui: packages-ui
	CI=true TIER=all SCREENSHOTS="$(abspath $(SCREENSHOTS))" $(GOTEST) -p 1 -count=1 -v -run 'TestBrowser|TestStatusPage' ./rest/internal/statuspage ./e2e

## the guard, failsafe mode, and the whole story on each store
chaos: packages-test tools
	CI=true TIER=all $(GOTEST) -timeout 0 -count=1 -v -run 'Guard|Failsafe|TestStores|TestRenewals' ./e2e/
