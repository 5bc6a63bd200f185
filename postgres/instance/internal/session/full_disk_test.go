package session

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/smalldisk"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

func TestPassFileOnAFullDisk(t *testing.T) {
	root, u := smalldisk.Mount(t), &postgres.Upstream{Host: "b", Port: 5432}
	r := &Roles{
		Replication: Role{Username: "replicator", Password: "old"},
		PgPass:      root + "/pgpass", SparePgPass: t.TempDir() + "/spare",
		Major: func() int { return 17 }, Log: slog.New(slog.DiscardHandler),
	}
	want := func(err error, file, password string) {
		t.Helper()
		lines, _ := os.ReadFile(file)
		if ci := r.PrimaryConninfo(u); err != nil || !strings.Contains(ci, "passfile="+file) ||
			!strings.Contains(string(lines), "b:5432:*:replicator:"+password) || r.Secrets()[0] != "PGPASSFILE="+file {
			t.Fatalf("%v; %s has %q; the standby uses %s", err, file, lines, ci)
		}
	}
	filler := smalldisk.Fill(t, root)
	want(r.WritePassFile(u.Host, u.Port), r.SparePgPass, "old")

	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	r.ChangePasswords(map[string]string{"replicator": "new"})
	want(r.UpdatePassFile(u.Host, u.Port, r.SparePgPass), r.SparePgPass, "new")
	want(r.WritePassFile(u.Host, u.Port), r.PgPass, "new")
	if disk.SurelyExists(r.SparePgPass) {
		t.Error("the spare file is left")
	}
}
