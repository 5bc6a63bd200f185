package rules

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
)

func TestRewrittenNamesBecomeSynchronous(t *testing.T) {
	long := strings.Repeat("x", 63)
	for _, tt := range []struct {
		member  string
		version int
		names   string
	}{
		{"zürich", 150000, `"z??rich"`},
		{"zürich", 160000, `"z\xc3\xbcrich"`},
		{long + "-1", 150000, long},
		{"ü" + long, 170000, `"\xc3\xbc` + long[2:] + `"`},
	} {
		p := newFakePrimary(settings.SyncSettings{Mode: synchronous.Priority}, tt.member)
		p.version, p.senders = tt.version, nil
		p.connect(tt.member)
		p.run(time.Second)
		p.want(t, tt.names, tt.member)

		p.names, p.v.Sync = `"`+tt.member+`"`, state.SyncView{} // as an earlier release lists a former leader
		p.run(time.Second)
		p.want(t, tt.names, tt.member)
	}
}

//evidence:c17
func TestNamesThatAreNeverSynchronous(t *testing.T) {
	long := strings.Repeat("x", 63)
	for _, members := range [][]string{
		{"b", "B"}, {"zürich", "zärich"}, {long + "1", long + "2"}, {"A", "a"}, {"b,c"}, {"*"},
	} {
		p := newFakePrimary(settings.SyncSettings{Mode: synchronous.Priority}, members...)
		p.senders = p.senders[:1]
		p.run(time.Second)
		p.want(t, "", "")
		if got := Member(&p.v).TanistStandbys; !strings.HasPrefix(got, members[0]+" is never a synchronous standby") {
			t.Errorf("%q: the member key says %q", members, got)
		}
	}
}

// TestAbsentVoterWithAmbiguousName checks that strict mode keeps an absent standby in /sync, but
// not if another member could acknowledge commits under its name.
func TestAbsentVoterWithAmbiguousName(t *testing.T) {
	p := newFakePrimary(settings.SyncSettings{Mode: synchronous.Priority, Strict: true}, "b")
	p.run(time.Second)
	p.disconnect("b")
	p.v.Store.Cluster.Members = nil
	p.run(time.Second)
	p.want(t, "b", "b")
	p.v.Store.Cluster.Members = []dcs.Member{{Name: "B"}}
	p.run(time.Second)
	p.want(t, synchronous.Nobody, "")
}
