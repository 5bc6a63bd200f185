package etcdmember

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestTransferPace(t *testing.T) {
	always := func(int) bool { return true }
	for name, tc := range map[string]struct {
		isPrimary, isMisplaced func(second int) bool
		want                   []int
	}{
		"it always returns": {always, always, []int{1, 7, 19, 43, 91}},
		"it stays away":     {always, func(s int) bool { return s%30 < 2 }, []int{1, 31, 61, 91}},
		"a standby":         {func(int) bool { return false }, always, nil},
		"never settled":     {func(s int) bool { return s%2 == 0 }, always, nil},
	} {
		var pace transferPace
		var got []int
		for s := range 100 {
			if now := time.Unix(int64(s), 0); pace.isDue(now, tc.isPrimary(s), tc.isMisplaced(s)) {
				pace.recordTransfer(now, 3*time.Second)
				got = append(got, s)
			}
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: transfers at %v, want %v", name, got, tc.want)
		}
	}
}

func TestSettledLeader(t *testing.T) {
	now := time.Now()
	tomorrow := &dcs.Failover{ScheduledAt: new(now.Add(24 * time.Hour))}
	for name, tc := range map[string]struct {
		change func(*ha.Status)
		want   bool
	}{
		"at rest":             {func(*ha.Status) {}, true},
		"switchover tomorrow": {func(st *ha.Status) { st.Cluster.Failover = tomorrow }, true},
		"switchover":          {func(st *ha.Status) { st.Cluster.Failover = &dcs.Failover{} }, false},
		"a standby":           {func(st *ha.Status) { st.Authority = ha.Authority{} }, false},
		"alone":               {func(st *ha.Status) { st.Cluster.Members = st.Cluster.Members[:1] }, false},
		"promoting":           {func(st *ha.Status) { st.Task = "promote" }, false},
		"shutting down":       {func(st *ha.Status) { st.ShuttingDown = true }, false},
		"store in trouble":    {func(st *ha.Status) { st.StoreProblem = "no answer" }, false},
		"maintenance mode":    {func(st *ha.Status) { st.Settings.Paused = true }, false},
	} {
		st := &ha.Status{Authority: ha.Authority{Sent: now, TTL: time.Minute}}
		st.Cluster.Members = make([]dcs.Member, 2)
		tc.change(st)
		if got := isSettledLeader(st, now); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}
