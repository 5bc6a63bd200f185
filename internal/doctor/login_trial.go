package doctor

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// One wrong line of pg_hba.conf locks all members out of each other, and nothing shows it until the
// next failover. Only the servers can tell what a rule does, so new rules are tried on them. That
// is safe because open connections continue, and the way back needs only the DCS.

// accessRulesOf returns the lists of pg_hba.conf and pg_ident.conf in a dynamic configuration.
func accessRulesOf(raw []byte) map[string][]string {
	s, _ := ha.Merge(ha.DefaultSettings(), raw) // members use nothing of an invalid one
	lists := map[string][]string{"pg_hba": s.Postgres.HBA, "pg_ident": s.Postgres.Ident}
	for role, r := range s.Postgres.Roles {
		lists["pg_hba_"+role], lists["pg_ident_"+role] = r.HBA, r.Ident
	}
	maps.DeleteFunc(lists, func(_ string, lines []string) bool { return len(lines) == 0 })
	return lists
}

// LoginTrial compares the members' logins before and after a change of the dynamic configuration.
type LoginTrial struct {
	get     Get
	members []dcs.Member
	before  []Reply
}

// BeginLoginTrial tries the logins before next is stored. It returns nil if next has the same
// access rules as the cluster, or if there is no configuration to return to.
func BeginLoginTrial(ctx context.Context, get Get, c dcs.Cluster, next []byte) *LoginTrial {
	if c.Config == nil || maps.EqualFunc(accessRulesOf(c.Config.Raw), accessRulesOf(next), slices.Equal) {
		return nil
	}
	return &LoginTrial{get, c.Members, Ask(ctx, get, c.Members, Logins)}
}

// BeginLoginTrial implements [Service].
func (m *Member) BeginLoginTrial(ctx context.Context, c dcs.Cluster, next []byte) *LoginTrial {
	if m.Get == nil {
		return nil
	}
	return BeginLoginTrial(ctx, m.Get, c, next)
}

// appliedTimeout is a little longer than a member takes to answer GET /pending_restart.
const appliedTimeout = 8 * time.Second

// AwaitApplied waits until the members use the stored configuration, or have failed to say so.
func (t *LoginTrial) AwaitApplied(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, appliedTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, r := range t.before {
		if !r.isSilent {
			all.Go(func() { _, _, _ = t.get(ctx, r.Member, "/pending_restart") })
		}
	}
	all.Wait()
}

// Broken tries the logins again, and describes those that have stopped working.
func (t *LoginTrial) Broken(ctx context.Context) (after []Reply, broken []string) {
	for range 2 { // a busy server may be too slow once
		after = Ask(ctx, t.get, t.members, Logins)
		if broken = BrokenLogins(t.before, after); len(broken) == 0 {
			break
		}
	}
	return after, broken
}
