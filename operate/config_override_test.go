package operate

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/config/document"
)

func TestOwnRulesAreFoundInEachRelease(t *testing.T) {
	read := func(raw string) *document.Tree {
		tree, err := document.ClusterTree([]byte(raw))
		if err != nil {
			t.Fatal(err)
		}
		return tree
	}
	s, report := ha.ReadSettings(read(`{"postgresql":{"pg_hba":["a"]}}`), read(`{"postgresql":{"pg_hba":["b"]}}`))
	s.Notices, _ = report.Finish(false)
	s.NoticeKinds = report.Kinds
	reworded := keyfindings.OfSettings("a", &s)[0]
	reworded.Message = "other words"
	const of060 = "this member's file overrides the dynamic configuration for "
	for f, want := range map[finding.Finding]bool{
		reworded: true,
		finding.New(finding.ConfigOverridden, "a", of060+"postgresql.pg_hba, postgresql.callbacks"): true,
		finding.New(finding.ConfigOverridden, "a", of060+"postgresql.pg_ident"):                     false,
	} {
		if hasOwnRules(dcs.Member{Data: dcs.MemberData{TanistFindings: []finding.Finding{f}}}) != want {
			t.Errorf("%#v: want %v", f, want)
		}
	}
}
