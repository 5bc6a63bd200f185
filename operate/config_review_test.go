package operate_test

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/operate"
)

// The simulated members cannot try their logins, like those that reject the client's password.
func TestUntestedRulesAreStoredUnlessTheyRejectReplication(t *testing.T) {
	const replication = "host replication all all md5"
	config := `{"postgresql": {"pg_hba": ["local all all peer", "` + replication + `"]}}`
	onFakeTime(t, config, func(t *testing.T, _ *nodetest.Cluster, c *operate.Cluster) {
		ctx, warnings := t.Context(), ""
		collect := func(p operate.Progress) {
			if p.Kind == operate.Warning {
				warnings += p.Message + "\n"
			}
		}
		type rule = operate.HBARuleOptions
		checkRefused(t, c.RemoveHBARule(ctx, rule{Rule: replication}), operate.Unsafe)
		checkRefused(t, c.AddHBARule(ctx, rule{Rule: "host replication all all reject"}), operate.Unsafe)
		checkRefused(t, c.AddHBARule(ctx, rule{Rule: "host a a all ldap ldapbindpasswd=x#y"}), operate.InvalidOptions)

		must(t, c.RemoveHBARule(ctx, rule{Rule: replication, SkipLoginTest: true}))
		must(t, c.AddHBARule(ctx, rule{Rule: "host all all all md5", Progress: collect}))
		must(t, c.AddHBARule(ctx, rule{Rule: replication, Progress: collect}))
		must(t, c.EditConfig(ctx, operate.EditConfigOptions{Patch: []byte(`{"tll": 30}`), Progress: collect}))
		for _, want := range []string{"no standby can connect", "not tested on b", "unknown key"} {
			if !strings.Contains(warnings, want) {
				t.Errorf("%q is not among the warnings:\n%s", want, warnings)
			}
		}
		if rules, err := c.HBARules(ctx, nil); len(rules) != 3 || rules[0] != replication {
			t.Errorf("rules %q, %v", rules, err)
		}
	})
}
