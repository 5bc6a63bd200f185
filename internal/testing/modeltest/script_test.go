package modeltest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// op is one operation of a script: a row to write, a postmaster to kill, or a task.
type op struct {
	server   string // the server
	row      int    // write it
	wait     bool   // its client waits for a synchronous standby that is not there
	kill     bool
	endWaits string        // how such waits end: "cancel", or "terminate" for the whole backend
	task     postgres.Task // Upstream.Host names another server
}

// String is one line of a script: "promote b timeline 4".
func (o op) String() string {
	switch {
	case o.wait:
		return fmt.Sprintf("wait %s %d", o.server, o.row)
	case o.row != 0:
		return fmt.Sprintf("write %s %d", o.server, o.row)
	case o.endWaits != "":
		return o.endWaits + " " + o.server
	case o.kill:
		return "kill " + o.server
	}
	words := []string{string(o.task.Kind), o.server}
	if o.task.Kind == postgres.TaskStop {
		words = append(words, string(o.task.Stop))
	}
	if o.task.AsPrimary {
		words = append(words, "as primary")
	}
	if o.task.Checkpoint { //nolint:staticcheck // the released field keeps working
		words = append(words, "after a checkpoint")
	}
	if o.task.Timeline != 0 {
		words = append(words, fmt.Sprintf("timeline %d", o.task.Timeline))
	}
	if o.task.Upstream != nil {
		words = append(words, "from", o.task.Upstream.Host)
	}
	return strings.Join(words, " ")
}

// parseOp reads what String writes.
func parseOp(line string) (op, error) {
	words := strings.Fields(line)
	if len(words) < 2 {
		return op{}, fmt.Errorf("%q: want an operation and a server", line)
	}
	o := op{server: words[1]}
	switch words[0] {
	case "write", "wait":
		o.wait = words[0] == "wait"
		_, err := fmt.Sscan(strings.Join(words[2:], " "), &o.row)
		return o, err
	case "cancel", "terminate":
		o.endWaits = words[0]
		return o, nil
	case "kill":
		o.kill = true
		return o, nil
	}
	o.task.Kind = postgres.TaskKind(words[0])
	for i := 2; i < len(words); i++ {
		switch words[i] {
		case "fast", "immediate":
			o.task.Stop = postgres.StopMode(words[i])
		case "primary":
			o.task.AsPrimary = true
		case "checkpoint":
			o.task.Checkpoint = true //nolint:staticcheck // the released field keeps working
		case "as", "after", "a":
		case "timeline", "from":
			if i++; i == len(words) {
				return op{}, fmt.Errorf("%q: something is missing at the end", line)
			} else if words[i-1] == "from" {
				o.task.Upstream = upstream(words[i])
			} else if _, err := fmt.Sscan(words[i], &o.task.Timeline); err != nil {
				return op{}, err
			}
		default:
			return op{}, fmt.Errorf("%q: what is %q?", line, words[i])
		}
	}
	return o, nil
}

// keepsTopology says that the operation cannot change who streams from whom.
func (o op) keepsTopology() bool {
	return o.row != 0 || o.endWaits != "" || o.task.Kind == postgres.TaskCheckpoint
}

func upstream(name string) *postgres.Upstream {
	if name == "" {
		return nil
	}
	return &postgres.Upstream{Name: name, Host: name, Port: 5432}
}

// apply carries the operation out on the model.
func (o op) apply(m *pgmodel.Lab) (acknowledged bool, out postgres.Outcome, err error) {
	switch {
	case o.wait:
		m.Wait(o.server, o.row)
		return false, out, nil
	case o.row != 0:
		return m.Write(o.server, o.row), out, nil
	case o.endWaits != "":
		return m.EndWaits(o.server, o.endWaits == "cancel"), out, nil
	case o.kill:
		m.Kill(o.server)
		return false, out, nil
	}
	out, err = m.Run(o.server, o.task)
	if next, ok := o.followUp(); ok && err == nil {
		_, err = m.Run(o.server, next)
	}
	return false, out, err
}

// followUp is the task that completes the operation: the checkpoint that a promoted server makes
// sooner or later anyway.
func (o op) followUp() (postgres.Task, bool) {
	return postgres.Task{Kind: postgres.TaskCheckpoint}, o.task.Kind == postgres.TaskPromote
}

// scriptGenerator generates random scripts.
type scriptGenerator struct {
	rng    *rand.Rand
	m      *pgmodel.Lab
	script []op
	rows   int
	newest postgres.Timeline // the highest number that was given away
	queue  []op              // what has to come next
}

// generateScript makes a script of n operations.
func generateScript(seed uint64, n int) []op {
	w := &scriptGenerator{rng: rand.New(rand.NewPCG(seed, 0x6d6f64656c)), m: pgmodel.NewLab(3), newest: 1}
	w.queue = bootstrapOps()
	for len(w.script) < n {
		o, ok := w.next()
		if !ok {
			continue
		}
		_, _, err := o.apply(w.m)
		if settled := w.m.Settle(); settled != nil {
			w.rebuildModel() // undefined: leave it out
			continue
		}
		if err != nil {
			w.queue = nil
		}
		w.script = append(w.script, o)
	}
	return w.script
}

// bootstrapOps is how each script begins: a primary a and its standbys b and c.
func bootstrapOps() []op {
	ops := []op{
		{server: "a", task: postgres.Task{Kind: postgres.TaskBootstrap}},
		{server: "a", task: postgres.Task{Kind: postgres.TaskOpen}},
		{server: "a", row: 1},
	}
	for _, s := range []string{"b", "c"} {
		ops = append(ops, op{server: s, task: postgres.Task{Kind: postgres.TaskClone, Upstream: upstream("a")}},
			op{server: s, task: postgres.Task{Kind: postgres.TaskStart, Upstream: upstream("a")}})
	}
	return ops
}

// rebuildModel makes the model what it was after the last operation of the script.
func (w *scriptGenerator) rebuildModel() {
	w.m, w.queue = pgmodel.NewLab(3), nil
	for _, o := range w.script {
		_, _, _ = o.apply(w.m)
		_ = w.m.Settle()
	}
}

// next invents one operation.
func (w *scriptGenerator) next() (op, bool) {
	if len(w.queue) > 0 {
		o := w.queue[0]
		w.queue = w.queue[1:]
		w.rows = max(w.rows, o.row)
		return o, true
	}
	name := pick(w.rng, w.m.Names())
	o := w.m.Observe(name)
	switch {
	case w.rng.IntN(50) == 0:
		return w.unsuitableTask(name), true
	case o.DataDir != postgres.DataDirReady:
		return w.repair(name, postgres.TaskClone)
	case o.Postmaster == nil:
		return w.opForStopped(name, o)
	case o.SQL.InRecovery:
		return w.opForStandby(name)
	}
	return w.opForPrimary(name), true
}

// others are the servers but one.
func (w *scriptGenerator) others(name string) []string {
	return slices.DeleteFunc(w.m.Names(), func(n string) bool { return n == name })
}

// primaries are the servers that run as primaries.
func (w *scriptGenerator) primaries() []string {
	return slices.DeleteFunc(w.m.Names(), func(n string) bool {
		o := w.m.Observe(n)
		return o.SQL == nil || o.SQL.InRecovery
	})
}

// running are the other servers that run.
func (w *scriptGenerator) running(name string) []string {
	return slices.DeleteFunc(w.others(name), func(n string) bool { return w.m.Observe(n).SQL == nil })
}

// pickUpstream picks a server to follow: mostly a primary, sometimes any server, rarely none.
func (w *scriptGenerator) pickUpstream(name string) *postgres.Upstream {
	others, primaries := w.others(name), slices.DeleteFunc(w.primaries(), func(n string) bool { return n == name })
	switch n := w.rng.IntN(10); {
	case n == 0:
		return nil
	case n < 8 && len(primaries) > 0:
		return upstream(pick(w.rng, primaries))
	}
	return upstream(pick(w.rng, others))
}

func (w *scriptGenerator) opForPrimary(name string) op {
	stop := 12
	if len(w.primaries()) > 1 {
		stop = 30
	}
	switch n := w.rng.IntN(100); {
	case n < stop:
		return w.stopOrKill(name)
	case n < stop+6:
		return op{server: name, task: postgres.Task{Kind: postgres.TaskCheckpoint}}
	case n < stop+12 && w.m.Waits(name) > 0:
		return op{server: name, endWaits: pick(w.rng, []string{"cancel", "cancel", "terminate"})}
	case n < stop+16:
		w.rows++
		return op{server: name, row: w.rows, wait: true}
	}
	w.rows++
	return op{server: name, row: w.rows}
}

// stopOrKill lets a server end in one of four ways.
func (w *scriptGenerator) stopOrKill(name string) op {
	t := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast}
	switch w.rng.IntN(5) {
	case 0:
		return op{server: name, kill: true}
	case 1:
		t.Stop = postgres.StopImmediate
	case 2:
		t.Checkpoint = true //nolint:staticcheck // the released field keeps working
	}
	return op{server: name, task: t}
}

func (w *scriptGenerator) opForStandby(name string) (op, bool) {
	promote := 2
	if len(w.primaries()) == 0 {
		promote = 30
	}
	switch n := w.rng.IntN(100); {
	case n < promote:
		return w.promote(name), true
	case n < promote+25:
		return op{server: name, task: postgres.Task{Kind: postgres.TaskFollow, Upstream: w.pickUpstream(name)}}, true
	case n < promote+40:
		return w.stopOrKill(name), true
	case n < promote+45:
		return op{server: name, task: postgres.Task{Kind: postgres.TaskCheckpoint}}, true
	}
	return op{}, false
}

// promote takes a number of its own, as the rules do, or whatever comes next.
func (w *scriptGenerator) promote(name string) op {
	o := op{server: name, task: postgres.Task{Kind: postgres.TaskPromote}}
	if w.rng.IntN(5) != 0 {
		w.newest += postgres.Timeline(1 + w.rng.IntN(3))
		o.task.Timeline = w.newest
	} else {
		w.newest = max(w.newest, w.m.Observe(name).SQL.Timeline+1)
	}
	return o
}

func (w *scriptGenerator) opForStopped(name string, o postgres.Observation) (op, bool) {
	wrote := o.Control.State == postgres.ControlInProduction || o.Control.State == postgres.ControlShutDown
	switch n := w.rng.IntN(20); {
	case n < 3 && wrote && len(w.primaries()) == 0:
		return op{server: name, task: postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}}, true
	case n < 5 && wrote:
		return op{server: name, task: postgres.Task{Kind: postgres.TaskRecover}}, true
	case n < 6:
		clone, ok := w.repair(name, postgres.TaskClone)
		if ok {
			w.queue = append([]op{clone}, w.queue...)
		}
		return op{server: name, task: postgres.Task{Kind: postgres.TaskWipe}}, ok
	case n < 12:
		return w.rewind(name, o)
	}
	return op{server: name, task: postgres.Task{Kind: postgres.TaskStart, Upstream: w.pickUpstream(name)}}, true
}

// repair clones or rewinds a server's data, usually from a primary, and then starts it.
func (w *scriptGenerator) repair(name string, kind postgres.TaskKind) (op, bool) {
	sources := w.primaries()
	if kind == postgres.TaskClone && w.rng.IntN(3) == 0 {
		sources = w.running(name)
	}
	if len(sources) == 0 {
		return op{}, false
	}
	up := upstream(pick(w.rng, sources))
	w.queue = []op{{server: name, task: postgres.Task{Kind: postgres.TaskStart, Upstream: up}}}
	return op{server: name, task: postgres.Task{Kind: kind, Upstream: up}}, true
}

// rewind repairs what pg_rewind can repair. Like the rules, it skips a killed standby that needs no
// rewind: crash recovery would write WAL that its upstream does not have, on the same timeline.
func (w *scriptGenerator) rewind(name string, o postgres.Observation) (op, bool) {
	r, ok := w.repair(name, postgres.TaskRewind)
	if !ok {
		return r, false
	}
	switch w.observeModel().divergence(name, r.task.Upstream.Host) {
	case string(postgres.DivergenceClone):
		return r, false
	case string(postgres.DivergenceNone):
		return r, o.Control.State != postgres.ControlArchiveRecovery
	}
	return r, true
}

// observeModel is what the model shows.
func (w *scriptGenerator) observeModel() clusterSnapshot { return observeModel(w.m) }

// unsuitableTask returns a task that does not suit the server's current state.
func (w *scriptGenerator) unsuitableTask(name string) op {
	kinds := []postgres.TaskKind{
		postgres.TaskStart, postgres.TaskStop, postgres.TaskPromote, postgres.TaskFollow,
		postgres.TaskRewind, postgres.TaskRecover, postgres.TaskCheckpoint,
	}
	o := w.m.Observe(name)
	if o.Postmaster == nil {
		kinds = []postgres.TaskKind{
			postgres.TaskStop, postgres.TaskPromote, postgres.TaskFollow, postgres.TaskCheckpoint,
		}
	} else if o.SQL != nil && o.SQL.InRecovery {
		kinds = []postgres.TaskKind{postgres.TaskStart, postgres.TaskRewind, postgres.TaskRecover}
	}
	t := postgres.Task{Kind: pick(w.rng, kinds)}
	if t.Kind == postgres.TaskFollow || t.Kind == postgres.TaskRewind {
		t.Upstream = upstream(pick(w.rng, w.others(name)))
	}
	return op{server: name, task: t}
}

// observeModel is what a model shows of all servers.
func observeModel(m *pgmodel.Lab) clusterSnapshot {
	w := clusterSnapshot{}
	for _, name := range m.Names() {
		s := serverSnapshot{Observation: m.Observe(name)}
		if s.SQL != nil {
			s.rows, s.lineage = m.Rows(name), m.Lineage(name)
			if v := s.SQL.Receiver; v != nil {
				s.source = v.Host
			}
		}
		w[name] = s
	}
	return w
}

func pick[T any](rng *rand.Rand, list []T) T { return list[rng.IntN(len(list))] }
