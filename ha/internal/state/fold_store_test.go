package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

func TestAStandbyDoesNotFightForItsMemberKey(t *testing.T) {
	published := time.Unix(1000, 0)
	for _, c := range []struct {
		name     string
		session  string // of the member key; empty if there is none
		after    time.Duration
		rewrites bool
	}{
		{"the key is ours", "ours", time.Minute, false},
		{"the key was deleted", "", time.Millisecond, true},
		{"another agent has overwritten it at once", "theirs", time.Millisecond, false},
		{"its key is still there later", "theirs", namesakeRewriteInterval, true},
	} {
		v := &View{}
		v.Self.Name, v.Session.ID, v.Store.MemberAt = "a", "ours", published
		if c.session != "" {
			m := dcs.Member{Name: "a", Meta: dcs.Meta{Session: c.session}}
			v.Store.Cluster.Members = []dcs.Member{m}
		}
		if foldOwnMemberKey(published.Add(c.after), v); v.Store.MemberAt.IsZero() != c.rewrites {
			t.Errorf("%s: the key is written again: %t", c.name, !c.rewrites)
		}
	}
}
