package setup

import (
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/setup/generate"
)

func TestBootstrapOnce(t *testing.T) {
	for name, c := range map[string]struct {
		members, variable string
		isDataMissing     bool
		want              string
	}{
		"alone":  {members: "n1=10.0.0.1", want: "existing"},
		"three":  {members: "n1=10.0.0.1,n2=10.0.0.2,n3=10.0.0.3", want: "new"},
		"given":  {members: "n1=10.0.0.1", variable: "PATRONI_EMBEDETCD_INITIAL_CLUSTER_STATE=new", want: "new"},
		"remote": {members: "n1=10.0.0.1", isDataMissing: true, want: "new"},
	} {
		t.Run(name, func(t *testing.T) {
			file, err := generate.Sample(generate.Options{
				Name: "n1", Members: []string{c.members}, Environ: strings.Fields(c.variable),
			})
			if err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir() + "/data"
			if file.SetDataDir(dir); !c.isDataMissing {
				write(t, dir+"/PG_VERSION", "17")
			}
			BootstrapOnce(file)
			cfg, _, err := file.Load(config.Checks{})
			if err != nil {
				t.Fatal(err)
			}
			_, err = os.Stat(dir + ".etcd/tanist.bootstrap")
			if got := cfg.EmbedEtcd.InitialClusterState; got != c.want || (err == nil) != (got == "existing") {
				t.Errorf("the state is %s, and the permission: %v", got, err)
			}
			if notes := strings.Join(file.Notes, "\n"); strings.Contains(notes, "second DCS") != c.isDataMissing {
				t.Errorf("the notes are: %s", notes)
			}
		})
	}
}
