package nodetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// editedPeers changes the answers to polls.
type editedPeers struct {
	ha.Peers
	edit func(*ha.PeerAnswer)
}

func (p editedPeers) Poll(ctx context.Context, members []dcs.Member) []ha.PeerAnswer {
	answers := p.Peers.Poll(ctx, members)
	for i := range answers {
		if p.edit != nil && answers[i].Name == "b" {
			p.edit(&answers[i])
		}
	}
	return answers
}

// barredCase is a cluster of a and b, in which a switchover from a to b is requested.
type barredCase struct {
	config string
	tags   map[string]any       // of b
	edit   func(*ha.PeerAnswer) // changes the answers of b
	paused bool
}

// Barred is empty exactly when a real leader carries out the switchover.
func TestBarredAgreesWithTheSwitchover(t *testing.T) {
	const sync = `{"synchronous_mode":true}`
	for name, tc := range map[string]barredCase{
		"healthy":             {},
		"paused cluster":      {paused: true},
		"synchronous":         {config: sync},
		"nofailover":          {tags: map[string]any{"nofailover": true}},
		"nosync, mode is off": {tags: map[string]any{"nosync": true}},
		"nosync":              {config: sync, tags: map[string]any{"nosync": true}},
		"watchdog failed":     {edit: func(a *ha.PeerAnswer) { a.WatchdogFailed = true }},
		"unreachable":         {edit: func(a *ha.PeerAnswer) { *a = ha.PeerAnswer{Name: "b", Problem: "timeout"} }},
		"not a standby":       {edit: func(a *ha.PeerAnswer) { a.InRecovery = false }},
		"another cluster":     {edit: func(a *ha.PeerAnswer) { a.SystemID = "8" }},
		"another timeline":    {edit: func(a *ha.PeerAnswer) { a.Position.Timeline = 7 }},
		"lagging":             {edit: func(a *ha.PeerAnswer) { a.Position.LSN -= 2 << 20 }},
		"lagging a little":    {edit: func(a *ha.PeerAnswer) { a.Position.LSN -= 100 }},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.config == "" {
				tc.config = `{}`
			}
			inCluster(t, tc.config, tc.run)
		})
	}
}

func (tc barredCase) run(t *testing.T, c *cluster) {
	c.adjust = func(cfg *ha.Config) {
		cfg.Peers = editedPeers{cfg.Peers, tc.edit}
		base := ha.DefaultSettings()
		if cfg.Name == "b" {
			base.Tags.All = tc.tags
			base.Tags.NoFailover = tc.tags["nofailover"] == true
		}
		cfg.Parse = func(raw []byte) (ha.Settings, error) { return ha.Merge(base, raw) }
	}
	load := func() dcs.Cluster {
		cluster, err := c.admin.Load(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return cluster
	}
	c.startAll("a", "b")
	if tc.paused {
		if err := c.admin.PutConfig(t.Context(), load().Config.Version, []byte(`{"pause":true}`)); err != nil {
			t.Fatal(err)
		}
	}
	c.advance(20 * time.Second) // the leader publishes its position and /sync

	cluster := load()
	b := cluster.Members[1:]
	answer := editedPeers{c.Host("a").Peers(), tc.edit}.Poll(t.Context(), b)[0]
	barred := ha.CandidateIn(&cluster, &b[0], &answer).Barred()

	c.requestSwitchover("a", "b")
	c.advance(20 * time.Second)
	if switched := c.isWritable("b"); switched != (barred == "") {
		t.Errorf("Barred returns %q, but switched over is %t", barred, switched)
	}
}
