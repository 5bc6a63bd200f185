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
	out             io.Writer
	backend         *etcd3.Backend
	client          *dcs.Client
	began           time.Time
	printedTableKey string            // the tableKey of the last table
	printedStates   map[string]string // the last printed state of each member, by name

	cluster  overview.Cluster
	systemID string
}

func newView(out io.Writer, endpoints []string) (*view, error) {
	backend, err := etcd3.New(etcd3.Config{Endpoints: endpoints})
	if err != nil {
		return nil, err
	}
	client := dcs.NewClient(backend, dcs.Options{Scope: "demo"})
	return &view{out: out, backend: backend, client: client, began: time.Now()}, nil
}

func (v *view) close() {
	_ = v.client.Close(context.Background()) // it has no session
	_ = v.backend.Close()
}

// changed signals that the store may have changed.
func (v *view) changed() <-chan dcs.Hint { return v.client.Hints() }

// refresh reads the cluster.
func (v *view) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	c, err := v.client.Load(ctx)
	if err != nil {
		return err
	}
	v.cluster, v.systemID = overview.Of("demo", c), table.SystemID(c.Initialize)
	return nil
}

// tableKey summarises what makes a new table worth printing: the members, their roles, states and
// timelines.
func (v *view) tableKey() string {
	var b strings.Builder
	for _, m := range v.cluster.Members {
		fmt.Fprintln(&b, m.Name, m.Role, m.State, m.Timeline)
	}
	return b.String()
}

// settled fires when a change has lasted for a moment. It is nil if all changes have been printed.
func (v *view) settled() <-chan time.Time {
	if len(v.changes()) == 0 {
		return nil
	}
	return time.After(500 * time.Millisecond)
}

// changes describes how the members have changed since they were last printed.
func (v *view) changes() (lines []string) {
	now := v.states()
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if now[name] != v.printedStates[name] {
			lines = append(lines, name+" "+now[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(v.printedStates)) {
		if now[name] == "" {
			lines = append(lines, name+" is gone from the DCS")
		}
	}
	return lines
}

// states are the members' roles and states, by their names.
func (v *view) states() map[string]string {
	states := map[string]string{}
	for _, m := range v.cluster.Members {
		states[m.Name] = "is a standby, " + m.State
		if m.Leads() {
			states[m.Name] = "leads, " + m.State
		}
	}
	return states
}

// printChanges prints the changes, with the time since the start.
func (v *view) printChanges() {
	if news := v.changes(); len(news) > 0 {
		fmt.Fprintf(v.out, "%7.1f s  %s\n", time.Since(v.began).Seconds(), strings.Join(news, "\n           "))
		v.printedStates = v.states()
	}
}

// print prints the table, unless the last one looked the same. It fits a terminal of 80 columns.
func (v *view) print() error {
	v.printedStates = v.states()
	if v.tableKey() == v.printedTableKey {
		return nil
	}
	v.printedTableKey = v.tableKey()
	t := table.Members(v.cluster, v.systemID, table.Topology, false).
		Without("Receive LSN", "Receive Lag", "Replay LSN", "Replay Lag", "Lag")
	return t.Print(v.out, table.Topology)
}

// leader is the name of the member that leads, "" for none.
func (v *view) leader() string {
	for _, m := range v.cluster.Members {
		if m.Leads() {
			return m.Name
		}
	}
	return ""
}

// healthy returns a check for a running leader and n-1 standbys that stream on its timeline.
func (v *view) healthy(n int) func() bool {
	return func() bool {
		ready := 0
		var timeline uint32
		for _, m := range v.cluster.Members {
			if m.Leads() {
				timeline = m.Timeline
			}
		}
		for _, m := range v.cluster.Members {
			if m.Timeline == timeline && (m.Leads() && m.State == "running" || m.State == "streaming") {
				ready++
			}
		}
		return timeline > 0 && ready == n
	}
}

// leaderOtherThan returns a check for a leader with another name.
func (v *view) leaderOtherThan(name string) func() bool {
	return func() bool { l := v.leader(); return l != "" && l != name }
}
