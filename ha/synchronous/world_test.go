package synchronous

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// A world is a cluster as far as commits go: whose log reaches how far, what was acknowledged, what
// /sync says, and by which names the leader's processes go. It knows nothing of how the planner
// thinks. What it leaves open (which standby streams, which process has read the new names, who
// fails, who is asked) the moves try out.
//
// Logs are compared as of one history: what a former leader has beyond the new one's end is cut off
// when that one is elected. Only the order of positions counts, so they are kept as ranks, and
// there is a finite number of worlds.
type world struct {
	members int8
	leader  int8       // who has the leader key
	ready   bool       // it has done what BeforePromotion asks for
	open    bool       // its server takes writes
	log     [6]int8    // how far each member's log reaches
	acked   int8       // how far commits were acknowledged
	streams set        // standbys that stream from the leader
	key     keyIn      // /sync
	names   [2]namesIn // before the last change, and since
	// processes that have read the last change: one for each standby that streams, and the leader's
	// checkpointer
	read  set
	since int8 // how far the leader's log reached when all had been seen to have done so; -1: not yet
	wish  wishIn
}

type set uint8 // of members

type keyIn struct {
	leader, quorum int8 // leader -1: absent
	voters         set
}

type namesIn struct {
	any    bool
	num    int8
	of     set
	nobody bool // the placeholder
}

type wishIn struct {
	mode   int8
	strict bool
	count  int8
}

var modes = []Mode{Off, Priority, Quorum}

func (s set) has(m int8) bool { return s>>m&1 == 1 }
func (s set) with(m int8) set { return s | 1<<m }

// letters are the names of the members.
const letters = "abcdef"

var sets = func() (all [64]Names) { // made once: the model asks for them often
	for s := range all {
		for m := range int8(6) {
			if set(s).has(m) {
				all[s] = append(all[s], letters[m:m+1])
			}
		}
	}
	return all
}()

func setOf(n []string) (s set) {
	for _, name := range n {
		if m := strings.Index(letters, name); m >= 0 && len(name) == 1 {
			s = s.with(int8(m))
		}
	}
	return s
}

func name(m int8) string {
	if m < 0 {
		return ""
	}
	return letters[m : m+1]
}

func (k keyIn) out() Key { return Key{name(k.leader), int(k.quorum), sets[k.voters]} }

func keyOf(k Key) keyIn {
	if k.Leader == "" {
		return keyIn{leader: -1}
	}
	return keyIn{int8(strings.Index(letters, k.Leader)), int8(k.Quorum), setOf(k.Voters)}
}

func (n namesIn) out() postgres.SyncNames {
	s := postgres.SyncNames{Method: postgres.SyncFirst, Num: int(n.num), Names: sets[n.of]}
	switch {
	case n.num == 0:
		return postgres.SyncNames{}
	case n.any:
		s.Method = postgres.SyncAny
	}
	if n.nobody {
		s.Names = []string{Nobody}
	}
	return s
}

func namesOf(s postgres.SyncNames) namesIn {
	if len(s.Names) == 0 {
		return namesIn{}
	}
	return namesIn{s.Method == postgres.SyncAny, int8(s.Num), setOf(s.Names), slices.Contains(s.Names, Nobody)}
}

// of is by which names a process goes.
func (w *world) of(process int8) namesIn {
	if w.read.has(process) {
		return w.names[1]
	}
	return w.names[0]
}

// acknowledge lets each process acknowledge what it may by the names that it goes by. PostgreSQL
// counts the standbys that other processes call synchronous, also by an older list. (Of a FIRST
// list it counts the first of those alone; here any, which is more than it does.)
func (w *world) acknowledge() {
	if !w.open {
		return
	}
	if w.of(w.leader).num == 0 { // the checkpointer reports whether commits wait
		w.acked = w.log[w.leader]
		return
	}
	var have []int8
	for m := range w.members {
		if w.streams.has(m) && w.of(m).of.has(m) {
			have = append(have, w.log[m])
		}
	}
	slices.Sort(have)
	slices.Reverse(have)
	for m := range w.members {
		if n := w.of(m); w.streams.has(m) && n.of.has(m) && int(n.num) <= len(have) {
			w.acked = max(w.acked, have[n.num-1])
		}
	}
}

// lost names a member that may be elected and lacks what was acknowledged; "": there is none. The
// worst is tried: those who are ahead do not answer, all others do.
func (w *world) lost() string {
	if w.key.leader < 0 {
		return ""
	}
	for m := range w.members {
		if w.log[m] < w.acked && w.elects(m) {
			return name(m)
		}
	}
	return ""
}

func (w *world) elects(m int8) bool {
	var answers []Answer
	for o := range w.members {
		if o != m && w.log[o] <= w.log[m] {
			answers = append(answers, Answer{Name: name(o)})
		}
	}
	may, _ := rules.race(w.key.out(), name(m), answers)
	return may
}

func (w *world) state() State {
	s := State{Leader: name(w.leader), Key: w.key.out(), Names: w.names[1].out(), InForce: w.since >= 0}
	for m := range w.members {
		if s.InForce && w.streams.has(m) && w.log[m] >= w.since {
			s.Confirmed = append(s.Confirmed, name(m))
		}
	}
	return s
}

func (w *world) wishes(chosen set) Wish {
	return Wish{Mode: modes[w.wish.mode], Strict: w.wish.strict, Count: int(w.wish.count), Chosen: sets[chosen], Active: sets[w.streams]}
}

// do carries a step out.
func (w *world) do(s Step) {
	switch s.Do {
	case WriteKey:
		w.key = keyOf(s.Key)
	case DeleteKey:
		w.key = keyOf(Key{})
	case SetNames:
		w.names, w.read, w.since = [2]namesIn{w.names[1], namesOf(s.Names)}, 0, -1
	}
}

// elect gives a member the leader key. What others have beyond its log counts no more.
func (w *world) elect(m int8) {
	for o := range w.log {
		w.log[o] = min(w.log[o], w.log[m])
	}
	w.acked = min(w.acked, w.log[m]) // less only in asynchronous mode: else lost has told
	w.leader, w.ready, w.open, w.streams, w.read, w.since = m, false, false, 0, 0, -1
	w.names = [2]namesIn{}
}

// prepare does what a leader does before its server takes writes.
func (w *world) prepare() {
	key, names := rules.before(w.key.out(), name(w.leader), w.wishes(0))
	w.key, w.names, w.ready = keyOf(key), [2]namesIn{namesOf(names), namesOf(names)}, true
}

// settle keeps positions as ranks.
func (w *world) settle() {
	var used [16]bool
	mark := func(p int8) {
		if p >= 0 {
			used[p] = true
		}
	}
	mark(w.acked)
	mark(w.since)
	for m := range w.members {
		mark(w.log[m])
	}
	var rank [16]int8
	next := int8(0)
	for p, u := range used {
		if rank[p] = next; u {
			next++
		}
	}
	for m := range w.members {
		w.log[m] = rank[w.log[m]]
	}
	if w.acked = rank[w.acked]; w.since >= 0 {
		w.since = rank[w.since]
	}
	w.read &= w.streams.with(w.leader)
	if w.names[0] == w.names[1] {
		w.read = w.streams.with(w.leader)
	}
}

func (w world) String() string {
	return fmt.Sprintf("leader %s open %t, logs %v, acknowledged %d, streams {%s}, key %v, names %q before %q, read by {%s}, since %d, %v", name(w.leader), w.open, w.log[:w.members], w.acked,
		sets[w.streams], w.key.out(), w.names[1].out(), w.names[0].out(), sets[w.read], w.since, w.wishes(0))
}
