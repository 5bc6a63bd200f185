package conf

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestRemovalOfAHandMadeRuleIsLogged(t *testing.T) {
	var log strings.Builder
	cf := newTestFiles(t, 15)
	cf.Log = slog.New(slog.NewTextHandler(&log, nil))
	configure := func(rule string) string {
		log.Reset()
		if _, err := cf.writeHBA(cf.HBAPath(), postgres.Settings{HBA: []string{rule}}); err != nil {
			t.Fatal(err)
		}
		return log.String()
	}
	const own, byHand = "local all all peer", "host all app all ldap ldapbindpasswd=hidden"
	mustWrite(t, cf.Data.Under("postmaster.pid"), "")
	for _, level := range []string{"INFO", "WARN"} { // a new agent cannot know who wrote the line
		mustWrite(t, cf.HBAPath(), string(renderLines([]string{own, byHand})))
		if said := configure(own); !strings.Contains(said, level) || !strings.Contains(said, "host all app all ldap") ||
			strings.Contains(said, "hidden") || strings.Contains(said, own) {
			t.Errorf("want %s, got %q", level, said)
		}
	}
	if said := configure("local all all reject"); said != "" {
		t.Errorf("for a change of the settings: %s", said)
	}
}
