package setup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// fakeSystemd has the unit postgresql-17 besides Debian's.
type fakeSystemd struct {
	properties map[string]string // by "UNIT NAME"
	disabled   string
}

func (f *fakeSystemd) run(_ context.Context, args ...string) (string, error) {
	switch args[0] {
	case "list-unit-files":
		return "postgresql-17.service enabled disabled\npostgresql.service enabled enabled", nil
	case "disable":
		f.disabled += args[2]
		return "", nil
	}
	value, ok := f.properties[args[4]+" "+args[3]]
	if !ok && args[3] == "MainPID" {
		return "0", nil
	}
	return value, nil
}

// newDistribution makes the data directories fresh, table and database in dir.
func newDistribution(t *testing.T) (dir string, _ *fakeSystemd, _ *host) {
	dir = t.TempDir()
	t.Setenv("PG_CLUSTER_CONF_ROOT", dir)
	for data, file := range map[string]string{"fresh": "5/1259", "table": "5/16390", "database": "16384/1259"} {
		write(t, dir+"/"+data+"/PG_VERSION", "17\n")
		write(t, dir+"/"+data+"/base/"+file, "")
	}
	f := &fakeSystemd{properties: map[string]string{}}
	return dir, f, &host{Options: Options{Out: t.Output()}, owner: ownAccount, service: f.run}
}

const inUse = "has databases or tables"

func TestDebianServer(t *testing.T) {
	const unit = "postgresql@17-main"
	for name, c := range map[string]struct {
		data, included, start, state string
		isStopped                    bool
		err                          string
	}{
		"as installed":          {"fresh", "", "auto", "active", true, ""},
		"down until a boot":     {"fresh", "", "auto", "inactive", true, ""},
		"a table":               {"table", "", "auto", "active", false, inUse},
		"a database":            {"database", "", "auto", "inactive", false, inUse},
		"an unmounted volume":   {"missing", "", "auto", "inactive", false, "check whether"},
		"a table, another port": {"table", "Port 5433", "auto", "active", false, ""},
		"a table, retired":      {"table", "", "manual", "inactive", false, ""},
		"moved data":            {"fresh", "data_directory='DIR/table'", "auto", "inactive", false, inUse},
		"a missing file":        {"fresh", "include 'missing'", "auto", "inactive", false, "check whether"},
		"an optional file":      {"fresh", "include_if_exists 'missing'", "auto", "inactive", true, ""},
		"a loop":                {"fresh", "include_dir '.'", "auto", "inactive", false, "includes itself"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, f, h := newDistribution(t)
			s := distributionServer{unit: unit, startFile: dir + "/17/main/start.conf"}
			write(t, dir+"/17/main/postgresql.conf", "data_directory = '"+dir+"/"+c.data+"'\n"+
				"port = 5432\t# comment\n#port = 1\ninclude_dir = 'conf.d'\n")
			write(t, dir+"/17/main/conf.d/own.conf", strings.ReplaceAll(c.included, "DIR", dir))
			write(t, dir+"/17/main/conf.d/own.conf.old", "port = 2")
			write(t, s.startFile, "#   manual: by hand\n\n"+c.start+"\n")
			f.properties[unit+" ActiveState"] = c.state
			wantError(t, h.retireDistributionServers(t.Context(), 5432), c.err)
			starts := s.startsAtBoot(t.Context(), h.service)
			if (f.disabled == unit) != c.isStopped || starts != (c.start == "auto" && !c.isStopped) {
				t.Errorf("disabled: %q, starts at boot: %t", f.disabled, starts)
			}
		})
	}
}

func TestRedHatServer(t *testing.T) {
	for name, c := range map[string]struct{ property, value, err string }{
		"as installed":        {"ExecStart", "{ argv[]=postgres -D ${PGDATA} ; pid=0 }", ""},
		"a drop-in":           {"Environment", `"A=b c" PGDATA=$DIR/table`, inUse},
		"an environment file": {"EnvironmentFiles", "$DIR/variables (ignore_errors=no)", inUse},
		"a command line":      {"ExecStart", "{ argv[]=postgres -D $DIR/table ; pid=0 }", inUse},
		"data_directory":      {"Environment", "PGDATA=$DIR", inUse},
		"running elsewhere":   {"MainPID", "$PID", inUse},
		"running a wrapper":   {"MainPID", strconv.Itoa(os.Getpid()), "check whether"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, f, h := newDistribution(t)
			write(t, dir+"/variables", fmt.Sprintf("PGDATA=%q\n#PGDATA=/old\n", dir+"/table"))
			write(t, dir+"/postgresql.conf", "data_directory = '"+dir+"/table'")
			write(t, dir+"/table/postmaster.pid", "1\n"+dir+"/table\n0\n5432\n")
			server := exec.CommandContext(t.Context(), "sleep", "infinity")
			server.Dir = dir + "/table"
			if err := server.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = server.Wait() })
			f.properties["postgresql-17 UnitFileState"] = "enabled"
			f.properties["postgresql-17 Environment"] = "PGDATA=" + dir + "/fresh/"
			fill := strings.NewReplacer("$DIR", dir, "$PID", strconv.Itoa(server.Process.Pid))
			f.properties["postgresql-17 "+c.property] = fill.Replace(c.value)
			wantError(t, h.retireDistributionServers(t.Context(), 5432), c.err)
			if (f.disabled == "postgresql-17") != (c.err == "") {
				t.Errorf("disabled: %q", f.disabled)
			}
		})
	}
}
