package main

import (
	"testing"
	"testing/synctest"

	"github.com/tanist-ha/tanist/ha/nodetest"
)

func TestNewPrimaryTakesTheBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, err := nodetest.StartCluster(t.Context(), nodetest.Options{
			Members: []string{"a", "b"}, // a is the primary
			Config:  `{"postgresql": {"backup_tool": "pgbackrest"}}`,
		})
		if err != nil {
			t.Fatal(err)
		}
		defer nodes.Close()

		if err := switchOverAndBackUp(t.Context(), nodes.Operate()); err != nil {
			t.Fatal(err)
		}
		jobs, err := nodes.Operate().Backups(t.Context()) // full, incremental, test restore
		if err != nil || jobs[0].Success.Member != "b" {
			t.Errorf("backups: %+v, %v", jobs, err)
		}
	})
}
