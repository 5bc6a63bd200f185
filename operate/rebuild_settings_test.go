package operate

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

func TestRebuiltConfig(t *testing.T) {
	backup := restore.Origin{
		Config: []byte(`{"pause": true, "slots": {"node_1": {"type": "physical"}, "dr": {"type": "physical"}},
			"tanist": {"paused_members": {"a": true}, "backups": {"full": "0 1 * * *"}},
			"postgresql": {"callbacks": {"on_start": "vip"}, "parameters_primary": {"Archive_Command": "push"}}}`),
		Parameters: map[string]string{restore.Preload: `"$libdir/pg_cron", timescaledb`},
		Members:    []postgres.Upstream{{Name: "node-1"}},
	}
	for name, c := range map[string]struct {
		origin        restore.Origin
		isCopy        bool
		present, want string
	}{
		"a replacement with a correction": {origin: backup,
			present: `{"postgresql": {"parameters": {"shared_preload_libraries": "other"}}}`,
			want: `{"slots": {"dr": {"type": "physical"}}, "tanist": {"backups": {"full": "0 1 * * *"}},
				"postgresql": {"backup_tool": "pgbackrest", "parameters": {"shared_preload_libraries": "other"},
				"callbacks": {"on_start": "vip"}, "parameters_primary": {"Archive_Command": "push"}}}`},
		"a copy": {origin: backup, isCopy: true,
			want: `{"tanist": {}, "postgresql": {"parameters_primary": {}, "parameters": {"archive_mode": "off",
				"shared_preload_libraries": "timescaledb", "timescaledb.max_background_workers": "0"}}}`},
		"a copy of a strict cluster": {
			origin: restore.Origin{Config: []byte(`{"synchronous_mode": true, "synchronous_mode_strict": "on"}`)},
			isCopy: true, want: `{"synchronous_mode": true, "synchronous_mode_strict": false,
				"postgresql": {"parameters": {"archive_mode": "off", "shared_preload_libraries": ""}}}`},
		"only pg_hba.conf": {origin: restore.Origin{HasHBA: true},
			want: `{"ttl": 40, "postgresql": {"backup_tool": "pgbackrest"}}`},
		"no files": {want: `{"ttl": 40,
			"postgresql": {"backup_tool": "pgbackrest", "pg_hba": ["local all all peer"]}}`},
	} {
		got, _, err := rebuiltConfig(restore.Result{Origin: &c.origin}, []byte(c.present), RebuildOptions{
			Copy: c.isCopy, Tool: []byte(`{"postgresql": {"backup_tool": "pgbackrest"}}`),
			Defaults: []byte(`{"ttl": 40, "postgresql": {"pg_hba": ["local all all peer"]}}`),
		})
		if err != nil || !document.Same(got, []byte(c.want)) {
			t.Errorf("%s: %v, %s", name, err, got)
		}
	}
}

func TestRebuiltConfigFitsTheHost(t *testing.T) {
	withBuffers := func(size string) []byte {
		return []byte(`{"postgresql": {"parameters": {"shared_buffers": "` + size + `"}}}`)
	}
	for _, c := range []struct {
		memory  int64
		present []byte
		want    string
	}{{0, nil, "8GB"}, {16 << 30, nil, "8GB"}, {4 << 30, nil, "1GB"}, {4 << 30, withBuffers("3GB"), "3GB"}} {
		got, warnings, err := rebuiltConfig(restore.Result{Origin: &restore.Origin{Config: withBuffers("8GB")}},
			c.present, RebuildOptions{Copy: true, Tool: []byte("{}"), Memory: c.memory})
		buffers := document.ClusterParameters(got, "parameters")["shared_buffers"]
		if err != nil || buffers != c.want || (len(warnings) > 0) != (c.want == "1GB") {
			t.Errorf("%d bytes: %s, %q, %v", c.memory, buffers, warnings, err)
		}
	}
}
