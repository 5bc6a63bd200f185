package demo

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// view is the cluster as the store shows it, printed when it looks different.
type view struct {
	out     io.Writer
	backend *etcd3.Backend
	client  *dcs.Client
	began   time.Time
	printed string            // what the last table was about
	told    map[string]string // what was told last of each member, by its name

	now      overview.Cluster
	systemID string
}

func newView(out io.Writer, hosts []*host) (*view, error) {
	var endpoints []string
	for _, h := range hosts {
		endpoints = append(endpoints, "http://"+h.etcd)
	}
	backend, err := etcd3.New(etcd3.Config{Endpoints: endpoints})
	if err != nil {
		return nil, err
	}
	return &view{out: out, backend: backend, client: dcs.NewClient(backend, dcs.Options{Scope: "demo"}), began: time.Now()}, nil
}

func (v *view) close() {
	_ = v.client.Close(context.Background()) // it has no session
	_ = v.backend.Close()
}

// changed tells that it is worth looking again.
func (v *view) changed() <-chan dcs.Hint { return v.client.Hints() }

// refresh reads the cluster.
func (v *view) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	c, err := v.client.Load(ctx)
	if err != nil {
		return err
	}
	v.now, v.systemID = overview.Of("demo", c), table.SystemID(c.Initialize)
	return nil
}

// about is what a table is worth printing for: the members, their roles, states and timelines.
func (v *view) about() string {
	var b strings.Builder
	for _, m := range v.now.Members {
		fmt.Fprintln(&b, m.Name, m.Role, m.State, m.Timeline)
	}
	return b.String()
}

// settled tells that the picture has changed and then stayed for a moment; nil if everything was
// told.
func (v *view) settled() <-chan time.Time {
	if len(v.news()) == 0 {
		return nil
	}
	return time.After(500 * time.Millisecond)
}

// news is what has become of members since it was told last.
func (v *view) news() (lines []string) {
	now := v.states()
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if now[name] != v.told[name] {
			lines = append(lines, name+" "+now[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(v.told)) {
		if now[name] == "" {
			lines = append(lines, name+" is gone from the store")
		}
	}
	return lines
}

// states are the members' roles and states, by their names.
func (v *view) states() map[string]string {
	states := map[string]string{}
	for _, m := range v.now.Members {
		states[m.Name] = "is a standby, " + m.State
		if m.Leads() {
			states[m.Name] = "leads, " + m.State
		}
	}
	return states
}

// tell prints what is new in one line.
func (v *view) tell() {
	if news := v.news(); len(news) > 0 {
		fmt.Fprintf(v.out, "%7.1f s  %s\n", time.Since(v.began).Seconds(), strings.Join(news, "\n           "))
		v.told = v.states()
	}
}

// print prints the table, unless the last one looked the same. It fits a terminal of 80 columns.
func (v *view) print() error {
	v.told = v.states()
	if v.about() == v.printed {
		return nil
	}
	v.printed = v.about()
	t := table.Members(v.now, v.systemID, table.Topology, false).Without("Receive LSN", "Receive Lag", "Replay LSN", "Replay Lag", "Lag")
	return t.Print(v.out, table.Topology)
}

// leader is the name of the member that leads, "" for none.
func (v *view) leader() string {
	for _, m := range v.now.Members {
		if m.Leads() {
			return m.Name
		}
	}
	return ""
}

// healthy is the picture of a running leader and n-1 standbys that stream from its timeline.
func (v *view) healthy(n int) func() bool {
	return func() bool {
		ready := 0
		var timeline uint32
		for _, m := range v.now.Members {
			if m.Leads() {
				timeline = m.Timeline
			}
		}
		for _, m := range v.now.Members {
			if m.Timeline == timeline && (m.Leads() && m.State == "running" || m.State == "streaming") {
				ready++
			}
		}
		return timeline > 0 && ready == n
	}
}

// leaderOtherThan is the picture of a leader that is not the one named.
func (v *view) leaderOtherThan(name string) func() bool {
	return func() bool { l := v.leader(); return l != "" && l != name }
}
