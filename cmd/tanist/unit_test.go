package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The unit that users install is accepted by systemd, and the page about it explains every setting
// that keeps a server alive.
func TestServiceUnit(t *testing.T) {
	raw, err := os.ReadFile("../../systemd/tanist.service")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/reference/service.md")
	if err != nil {
		t.Fatal(err)
	}
	guide, err := os.ReadFile("../../docs/service.md") // released units name it
	if err != nil || !strings.Contains(string(guide), "(reference/service.md#the-unit)") {
		t.Errorf("the guide does not lead to the reasons for the settings: %v", err)
	}
	unit := string(raw)
	for _, setting := range []string{
		"KillMode=process", "Restart=always", "RestartSec=100ms", "StartLimitIntervalSec=0",
		"TimeoutStopSec=infinity", "TimeoutStartSec=infinity", "RequiresMountsFor=/var/lib/postgresql /var/lib/pgsql",
		"OOMPolicy=continue", "OOMScoreAdjust=-900", "ManagedOOMPreference=omit", "LimitMEMLOCK=64M", "LimitRTPRIO=1",
		"After=remote-fs.target var-lib-pgbackrest.mount",
	} {
		if !strings.Contains(unit, "\n"+setting+"\n") || !strings.Contains(string(page), "`"+setting+"`") {
			t.Errorf("%s is missing from the unit or from its page", setting)
		}
	}
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Log("no systemd-analyze here: the unit was not shown to systemd")
		return
	}
	file := filepath.Join(t.TempDir(), "tanist.service")
	unit = strings.ReplaceAll(unit, "/usr/local/bin/tanist", "/bin/true")
	if err := os.WriteFile(file, []byte(unit), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(analyze, "verify", "--man=no", file).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}
