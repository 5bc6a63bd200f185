package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/etcd/etcdmember"
	"github.com/tanist-ha/tanist/internal/testing/manual"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestExamplesOfThePages checks that the programs accept each YAML block of the documentation
// without an error or a warning. The paths must exist on Debian and be writable for the user
// postgres.
func TestExamplesOfThePages(t *testing.T) {
	seen := map[string]bool{}
	for _, page := range manual.Pages(t, "../..") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile("(?s)```ya?ml\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
			first, _, _ := strings.Cut(m[1], "\n")
			name, marked := strings.CutPrefix(first, "# example: ")
			if !marked || seen[name] {
				t.Errorf("%s: a block begins with %q, not with `# example: NAME` and a name of its own", page, first)
				continue
			}
			seen[name] = true
			check := checkExample
			switch name {
			case "pgbouncer":
				check = checkPgBouncerExample
			case "workstation":
				check = checkWorkstationExample
			}
			t.Run(name, func(t *testing.T) { check(t, m[1]) })
		}
	}
	for _, name := range []string{"node1", "witness", "secure"} {
		if !seen[name] {
			t.Errorf("no page has an example %s", name)
		}
	}
}

func checkPgBouncerExample(t *testing.T, text string) {
	text = strings.Replace(text, ", cacert: /etc/pgbouncer/tanist/ca.crt", "", 1) // it is not on this machine
	file := filepath.Join(t.TempDir(), "tanist.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := rootCommand(t.Output(), t.Output(), nil)
	cmd.SetArgs([]string{"route", "pgbouncer", "--validate-config", file})
	if err := cmd.Execute(); err != nil {
		t.Error(err)
	}
}

// checkWorkstationExample checks a file for tanistctl alone, which describes no member.
func checkWorkstationExample(t *testing.T, text string) {
	file := filepath.Join(t.TempDir(), "tanistctl.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, warnings, err := config.Load(config.Options{Path: file}); err != nil || len(warnings) > 0 {
		t.Errorf("%v, %v", warnings, err)
	}
}

func checkExample(t *testing.T, text string) {
	file := filepath.Join(t.TempDir(), "patroni.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, warnings, err := config.Load(config.Options{Path: file})
	if err != nil {
		t.Fatal(err)
	}
	validate, checks := cfg.ValidateWitness, config.Checks{}
	if agent := cfg.PostgreSQL.DataDir != ""; agent {
		pgtest.BinDir(t) // PostgreSQL is installed
		validate, checks.Programs = cfg.Validate, true
		settings, err := cfg.Dynamic(nil)
		if err != nil || len(settings.Notices) > 0 {
			t.Errorf("%q, %v", settings.Notices, err)
		}
		if !regexp.MustCompile("host [a-z,]*replication").MatchString(strings.Join(settings.Postgres.HBA, "\n")) {
			t.Error("no line of pg_hba lets standbys of other machines in")
		}
		if !settings.Postgres.UsePgRewind {
			t.Error("without use_pg_rewind a lost leader does not come back")
		}
		for _, folder := range []string{cfg.PostgreSQL.DataDir, cfg.EmbedEtcd.DataDir} {
			if !strings.HasPrefix(folder, "/var/lib/postgresql/") {
				t.Errorf("the user postgres cannot make %s", folder)
			}
		}
	}
	more, err := validate(checks)
	if err != nil || len(warnings)+len(more) > 0 {
		t.Fatalf("%v, %v, %v", warnings, more, err)
	}
	if _, err := etcdmember.New(cfg.EmbedEtcd, nil); err != nil {
		t.Fatal(err)
	}
}

// TestTargetsOfThePages checks that `make help-all` lists each target that the documentation names.
func TestTargetsOfThePages(t *testing.T) {
	help, err := exec.Command("make", "-C", "../..", "help-all").CombinedOutput()
	if err != nil {
		t.Fatalf("make: %v: %s", err, help)
	}
	command := regexp.MustCompile("(?m)(?:^ {4}|`)make ([a-z-]+)[ `\n]")
	for _, page := range append(manual.Pages(t, "../.."), "../../CONTRIBUTING.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range command.FindAllStringSubmatch(string(text), -1) {
			if !strings.Contains(string(help), "\n  "+m[1]+" ") {
				t.Errorf("%s: make does not list the target %s", filepath.Base(page), m[1])
			}
		}
	}
}
