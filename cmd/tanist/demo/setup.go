package demo

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/localcluster"
)

// ttl is the leader's lease. It is short to keep the demo short.
const ttl = 5 * time.Second

type host = localcluster.Host

// setUp makes the hosts' folders and files.
func (d *demo) setUp() error {
	bin, err := findPostgres()
	if err != nil {
		return err
	}
	d.hosts, err = localcluster.Create(localcluster.Options{
		Dir: d.folder, Scope: "demo", BinDir: bin, Program: d.Tanist, Title: "tanist",
		Config: fmt.Appendf(nil, `{"ttl": %.0f, "retry_timeout": 2}`, ttl.Seconds()),
	})
	if err != nil {
		return err
	}
	if err := os.WriteFile(d.path("pgpass"), []byte("*:*:*:postgres:"+d.hosts.Password()+"\n"), 0o600); err != nil {
		return err
	}
	d.view, err = newView(d.Out, d.hosts.Endpoints())
	return err
}

// psqlCommand is how a user connects to the primary, wherever it is.
func (d *demo) psqlCommand() string {
	return fmt.Sprintf(`psql "%s dbname=postgres passfile=%s"`, d.hosts.Target(), d.path("pgpass"))
}

// findPostgres returns the folder of the server's programs.
func findPostgres() (string, error) {
	if folder := (config.PostgreSQL{}).ProgramFolder(); folder != "" {
		return folder, nil
	}
	program, err := exec.LookPath("postgres")
	if err == nil {
		program, err = filepath.EvalSymlinks(program)
	}
	if err != nil {
		return "", errors.New("no PostgreSQL server of version 14 to 19 is installed; " +
			"install your system's package postgresql")
	}
	return filepath.Dir(program), nil
}
