package patroni_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/agent/patroni"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// A repeated Init keeps the file, so it must not accept a SocketDir that would have no effect.
func TestRepeatedInitComparesTheSocketDir(t *testing.T) {
	dir := t.TempDir()
	host := patroni.Host{
		Name: "a", Address: "127.0.0.2",
		File: filepath.Join(dir, "patroni.yml"), DataDir: filepath.Join(dir, "data"), SocketDir: dir,
	}
	o := patroni.InitOptions{Environ: []string{"PATRONI_POSTGRESQL_BIN_DIR=" + pgtest.BinDir(t)}}
	for _, server := range []string{"RESTAPI", "POSTGRESQL", "EMBEDETCD_PEER", "EMBEDETCD_CLIENT"} {
		o.Environ = append(o.Environ, "PATRONI_"+server+"_LISTEN="+freeAddress())
	}
	for range 2 {
		if err := patroni.Init(t.Context(), host, o); err != nil {
			t.Fatal(err)
		}
	}
	host.SocketDir = t.TempDir()
	if err := patroni.Init(t.Context(), host, o); err == nil || !strings.Contains(err.Error(), host.SocketDir) {
		t.Errorf("with another socket directory: %v", err)
	}
}
