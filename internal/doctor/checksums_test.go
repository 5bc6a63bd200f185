package doctor

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
)

func TestChecksumsDiffer(t *testing.T) {
	for _, c := range []struct{ a, b, want string }{
		{"on", "off", "b"}, {"off", "on", "a"}, {"on", "on", ""}, {"off", "off", ""}, {"on", "", ""},
	} {
		got := ""
		for _, f := range checkVersions([]Reply{withChecksums("a", c.a), withChecksums("b", c.b)}).Findings {
			if f.Kind == finding.RewindImpossible {
				got += f.Member
			}
		}
		if got != c.want {
			t.Errorf("%q and %q: warns of %q, want %q", c.a, c.b, got, c.want)
		}
	}
}

func withChecksums(name, checksums string) Reply {
	r := Reply{Member: dcs.Member{Name: name}}
	r.Server, r.ServerVersion = &ServerFacts{Checksums: checksums}, 170001
	return r
}
