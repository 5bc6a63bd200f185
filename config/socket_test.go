package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestSocketInTheDataDirectory(t *testing.T) {
	cfg := mustLoad(t, minimal)
	for folders, want := range map[string]bool{
		".": true, "/tmp, ./run": true, cfg.PostgreSQL.DataDir: true, "": false, "..": false, "/tmp,@pg": false,
	} {
		for _, rewinds := range []bool{true, false} {
			const document = `{"postgresql": {"use_pg_rewind": %t, "parameters": {"unix_socket_directories": %q}}}`
			s, err := cfg.Dynamic(fmt.Appendf(nil, document, rewinds, folders))
			if warned := strings.Contains(fmt.Sprint(s.Notices),
				"pg_rewind"); err != nil || warned != (want && rewinds) {
				t.Errorf("%q, use_pg_rewind %t: %v, %v", folders, rewinds, s.Notices, err)
			}
		}
	}
}
