package operate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/hba"
	"github.com/tanist-ha/tanist/postgres"
)

// sharedSettings reads a dynamic configuration as a member without own settings does.
func sharedSettings(raw []byte) (ha.Settings, error) { return ha.Merge(ha.DefaultSettings(), raw) }

// reviewSettings warns of new settings that would have no effect, and of new secrets in the rules.
func (c *Cluster) reviewSettings(old, next []byte, report reporter) error {
	after, err := c.file.Parse(next)
	if err != nil {
		return err
	}
	before, _ := c.file.Parse(old) // if that is invalid, everything is new
	for _, notice := range after.Notices {
		if !slices.Contains(before.Notices, notice) {
			report.printf(Warning, "", "%s", notice)
		}
	}
	before, _ = sharedSettings(old) // the file may hide the cluster's rules
	after, _ = sharedSettings(next)
	for _, rule := range after.Postgres.HBA {
		if redact.Text(rule) != rule && !slices.Contains(before.Postgres.HBA, rule) {
			report.printf(Warning, "", "a new rule contains a secret, which the DCS stores in clear text")
		}
	}
	return nil
}

// checkReplicationRule refuses rules under which no standby can connect. It needs no member's
// response, unlike the login trial. A lockout that exists already may take several changes to
// repair, so those only draw a warning.
func checkReplicationRule(keys dcs.Cluster, next []byte, report reporter) error {
	const problem = "no rule of pg_hba accepts replication connections over TCP, so no standby can connect"
	before, after := leaderRules(keys.Config.Raw), leaderRules(next)
	leader, _ := memberNamed(keys, keys.LeaderName())
	switch {
	case slices.Equal(before, after), !hba.RejectsReplication(after), hasOwnRules(leader):
		return nil
	case hba.RejectsReplication(before), len(keys.AllMembers()) < 2:
		report.printf(Warning, "", problem)
		return nil
	}
	return refuse(Unsafe, problem).hinted("keep a rule for the database replication, because the keyword all does " +
		"not match replication connections; --no-login-test stores the rules anyway")
}

// leaderRules returns the rules that a dynamic configuration gives the leader, if any.
func leaderRules(raw []byte) []string {
	s, _ := sharedSettings(raw) // members use nothing of an invalid one
	role := postgres.RolePrimary
	if s.StandbyCluster {
		role = postgres.RoleStandbyLeader
	}
	if pg := s.Postgres.As(role); pg.Parameters["hba_file"] == "" {
		return pg.HBA
	}
	return nil
}

// hasOwnRules reports whether the member's file overrides the cluster's pg_hba.
func hasOwnRules(m dcs.Member) bool {
	return slices.ContainsFunc(m.Data.TanistFindings, func(f finding.Finding) bool {
		// Releases before 0.7.0 list the keys only in the message.
		keys := strings.Fields(cmp.Or(f.Settings, strings.ReplaceAll(f.Message, ",", " ")))
		return f.Kind == finding.ConfigOverridden && slices.Contains(keys, "postgresql.pg_hba")
	})
}
