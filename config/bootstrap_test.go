package config

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/postgres"
)

func TestMethodsAreReadAsPatroniDoes(t *testing.T) {
	c := mustLoad(t, minimal+`  create_replica_methods: [wal_e, pgbackrest, basebackup, barman]
  wal_e: {command: /bin/wal_e --x, no_master: 1, threshold: 10.5, keep_data: false, datadir: /elsewhere}
  pgbackrest: {command: pgbackrest restore, no_params: true, keep_data: true, no_leader: true, delta: 1}
bootstrap:
  method: pitr
  pitr:
    command: /bin/restore "a b"
    no_params: false
    from: main
    scope: other
    recovery_conf: {recovery_target_time: 2026-12-24 18:00:00, recovery_target_inclusive: false}
`)
	want := &BootstrapMethod{Name: "pitr", Command: `/bin/restore "a b"`, Args: []string{"--from=main"},
		Recovery: map[string]string{"recovery_target_time": "2026-12-24 18:00:00", "recovery_target_inclusive": "off"}}
	if d := cmp.Diff(want, c.Bootstrap.Method); d != "" {
		t.Error(d)
	}
	methods := []postgres.ReplicaMethod{
		{
			Name:     "wal_e",
			Command:  "/bin/wal_e --x",
			Args:     []string{"--no_master=1", "--threshold=10.5", "--keep_data=False"},
			NoLeader: true,
		},
		{
			Name:     "pgbackrest",
			Command:  "pgbackrest restore",
			Args:     []string{"--delta=1"},
			Plain:    true,
			NoLeader: true,
			KeepData: true,
		},
		{Name: "basebackup"},
		{Name: "barman", Command: "barman"},
	}
	if d := cmp.Diff(methods, mustDynamic(t, c, "{}").Postgres.ReplicaMethods); d != "" {
		t.Error(d)
	}
	if got := mustDynamic(t, mustLoad(t, minimal),
		`{"postgresql":{"create_replica_methods":["basebackup"]}}`).Postgres.ReplicaMethods; got != nil {
		t.Errorf("pg_basebackup alone: %+v", got)
	}
}

func TestOnlyItsKeyForbidsTheBootstrap(t *testing.T) {
	for section, never := range map[string]bool{
		"":                                   false,
		"bootstrap: {dcs: {ttl: 30}}":        false,
		"bootstrap: {create_cluster: true}":  false,
		"bootstrap: {create_cluster: false}": true,
	} {
		if got := mustLoad(t, minimal+section).Bootstrap.Never; got != never {
			t.Errorf("%q: Never is %v", section, got)
		}
	}
}

func TestMistakeInTheBackupSchedule(t *testing.T) {
	_, warnings, err := load(t, minimal+"bootstrap: {dcs: {tanist: {backups: {full: 0 0 1 * * *}}}}\n")
	if err != nil || len(warnings) != 1 || warnings[0].Key != "bootstrap.dcs.tanist.backups.full" ||
		warnings[0].Line == 0 {
		t.Errorf("got %+v, %v", warnings, err)
	}
}
