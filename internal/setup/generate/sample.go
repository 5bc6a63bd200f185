package generate

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/config"
)

const (
	defaultScope = "main"
	roles        = "postgresql.authentication."
	shared       = "bootstrap.dcs.postgresql."
)

// Sample returns the file of the first member of a new cluster, with random passwords.
func Sample(o Options) (*File, error) {
	f, _, err := sample(o)
	if err != nil {
		return nil, err
	}
	return f, f.check(config.LoadAgent)
}

// sample is Sample without the validation.
func sample(o Options) (*File, member, error) {
	f, self, err := startFile(o, defaultScope)
	if err != nil {
		return nil, self, err
	}
	f.setClusterDefaults()
	f.set("bootstrap.initdb", []any{map[string]string{"encoding": "UTF8"}, "data-checksums"})
	f.setPostgresAddresses(self, hostPort(listenHost(self.address), postgresPort))
	dataDir, err := filepath.Abs(cmp.Or(o.DataDir, f.text("postgresql.data_dir"), folderOf(f.text("scope"))))
	if err != nil {
		return nil, self, fmt.Errorf("resolve the data directory: %w", err)
	}
	f.set("postgresql.data_dir", dataDir)
	// Without it an empty member would take the newest version, once a second one is installed.
	if folder := (config.PostgreSQL{DataDir: dataDir}).ProgramFolder(); folder != "" {
		f.setDefault("postgresql.bin_dir", folder)
	}
	f.setDefault(roles+"superuser.username", "postgres")
	f.setDefault(roles+"superuser.password", newPassword())
	f.setDefault(roles+"replication.username", "replicator")
	f.setDefault(roles+"replication.password", newPassword())
	if f.get(roles+"rewind") != nil {
		f.setDefault(roles+"rewind.username", "rewind_user")
		f.setDefault(roles+"rewind.password", newPassword())
	}
	if !f.has("postgresql.pg_hba") { // a local list would override the shared one
		f.setDefault(shared+"pg_hba", []string{
			"local all all peer",
			hbaLine("replication", f.text(roles+"replication.username"), scram),
			"host all all all " + scram,
		})
	}
	return f, self, nil
}

// setClusterDefaults writes the settings of the cluster that users most often look for.
func (f *File) setClusterDefaults() {
	f.setTimeouts()
	f.setDefault("bootstrap.dcs.maximum_lag_on_failover", 1<<20)
	f.setDefault(shared+"use_pg_rewind", true)
}

func (f *File) setPostgresAddresses(self member, listen string) {
	f.setDefault("postgresql.listen", listen)
	hosts := strings.Split(f.text("postgresql.listen"), ",")
	last, _ := config.ParseHostPort(hosts[len(hosts)-1], postgresPort) // check reports a mistake
	f.setDefault("postgresql.connect_address", hostPort(self.address, cmp.Or(last.Port, postgresPort)))
}

const scram = "scram-sha-256"

// hbaLine admits a role from any address, so that a new member needs no change on the others.
func hbaLine(database, role, method string) string {
	return fmt.Sprintf(`host %s "%s" all %s`, database, strings.ReplaceAll(role, `"`, `""`), method)
}
