### Benchmarks, for an idle machine (BENCH=-h for their flags)

## the comparisons of docs/benchmarks.md as Markdown; resumes (PATRONI=DIR)
figures: packages-test tools
	$(GORUN) ./bench figures -patroni "$(PATRONI)" $(BENCH)

## switchover, stop and crash of a large database; resumes (PATRONI=DIR)
bench-large: packages-test
	@mkdir -p $(OUT)/large
	$(GORUN) ./bench large -patroni "$(PATRONI)" -json $(OUT)/large/rounds.jsonl -picture $(OUT)/large/switchover.svg $(BENCH)

## outages and lost rows for each kind of failure (PATRONI=DIR)
# Beside a release: make bin/release/c1d8c39/tanist bench-failover BENCH='-against bin/release/c1d8c39'
# BENCH='-sabotage no-guard' must fail. For BENCH='-store consul', make tools first.
bench-failover: packages-test build
	$(GORUN) ./bench failover $(if $(PATRONI),-patroni "$(PATRONI)") $(BENCH)

## memory, CPU and requests of an idle cluster; start-up times; sizes
bench: packages-test build
	$(GORUN) ./bench footprint $(BENCH)

## what a calm cluster asks of each store (BENCH='-store etcd -members 3')
bench-dcs: packages-test tools build
	$(GORUN) ./bench dcs $(BENCH)

## listing and watching 1,000 and 10,000 clusters (BENCH='-clusters 100 -loops 1')
bench-fleet: packages-test
	$(GORUN) ./bench fleet $(BENCH)

## errors and waits of clients behind PgBouncer and pgx; root
bench-route: packages-route
	$(GORUN) ./bench route $(BENCH)

## what each recipe of docs/applications.md costs, also in a crowd; root, 20 minutes (BENCH='-crowd 0')
bench-recipes: packages-recipes
	$(GORUN) ./bench recipes $(BENCH)

## lost hosts and false failovers with a ttl of 3, 5 and 10; root, over an hour (BENCH='-for 5m')
bench-ttl: packages-test
	$(GORUN) ./campaigns ttl -out $(OUT)/ttl $(BENCH)
