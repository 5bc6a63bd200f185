package pgupgrade

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

func TestCheckSaysWhoEndsDebiansRegistration(t *testing.T) {
	root, data := t.TempDir(), &datadir.Dir{Path: t.TempDir()}
	t.Setenv("PG_CLUSTER_CONF_ROOT", root)
	write(t, root+"/15/main/postgresql.conf", "data_directory = '"+data.Path+"'\n")
	for configDir, want := range map[string]string{
		root + "/15/main": "The upgrade renames " + root + "/15/main/postgresql.conf to postgresql.tanist.conf",
		data.Path:         "run this on a: mv " + root + "/15/main/postgresql.conf ",
	} {
		files := conf.New(conf.Config{Data: data, Dir: configDir, BaseName: "postgresql"}, postgres.Settings{})
		u := &Upgrader{Data: data, Conf: files, Roles: &session.Roles{Name: "a"}}
		c := check{job: &job{Upgrader: u, Request: upgrade.Request{Major: 17}}}
		if c.noteDebian(); len(c.report.Notes) != 1 || !strings.Contains(c.report.Notes[0], want) {
			t.Errorf("got %q, want %q", c.report.Notes, want)
		}
	}
}
