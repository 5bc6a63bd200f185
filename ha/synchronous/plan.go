package synchronous

import (
	"fmt"

	"github.com/tanist-ha/tanist/postgres"
)

// Mode is how commits are replicated.
type Mode string

// The modes, as synchronous_mode has them.
const (
	Off      Mode = "off"    // nobody waits for a standby; so it is with the zero value
	Priority Mode = "on"     // all of a few standbys have a commit, and each of them may lead
	Quorum   Mode = "quorum" // some of all standbys have it, and they have to be asked
)

// Wish is the desired state.
type Wish struct {
	Mode   Mode
	Strict bool  // without a standby commits wait, instead of being acknowledged by the leader alone
	Count  int   // how many standbys should have a commit before it is acknowledged
	Chosen Names // the desired synchronous standbys, from [Choose]
	Active Names // eligible ones: a standby stays synchronous until the chosen ones have taken its place

	// Own is what the configuration itself sets synchronous_standby_names to. It counts while the
	// mode is Off.
	Own postgres.SyncNames
}

// State is the current state, as the leader sees it.
type State struct {
	Leader string             // that member
	Key    Key                // as it was read last
	Names  postgres.SyncNames // as the server was told last

	// InForce says that Names are in effect: the senders of all standbys have read them (see
	// [InForce]), and where there were none before, the checkpointer has, too: until then commits
	// do not wait, however many names there are.
	InForce bool

	// Confirmed are the standbys that have flushed what the server had written when Names were in
	// effect, or more.
	Confirmed Names
}

// Do is what a step does.
type Do string

// The steps.
const (
	Done      Do = ""           // nothing to change
	Wait      Do = "wait"       // nothing can be done until State changes
	WriteKey  Do = "write key"  // /sync becomes Step.Key, if it is still State.Key
	DeleteKey Do = "delete key" // /sync is removed, if it is still State.Key
	SetNames  Do = "set names"  // synchronous_standby_names becomes Step.Names
)

// Step is what comes next.
type Step struct {
	Do    Do
	Key   Key
	Names postgres.SyncNames
	Why   string // a sentence, for people
}

// Next names the step that comes next. It may be done at any later time, as long as the same member
// leads and nobody else has changed /sync or the names meanwhile; or not at all.
func Next(s State, w Wish) Step {
	switch {
	case !w.synchronous():
		return s.end(w)
	case !s.InForce:
		return Step{Do: Wait, Why: "the server is about to apply synchronous_standby_names"}
	}
	now, key := groupOf(s.Names), s.Key.passedTo(s.Leader)
	if !now.keeps(key) {
		return s.write(s.honest(w), "synchronous_standby_names does not guarantee what /sync promises")
	}
	if !key.Equal(s.Key) {
		return s.write(key, s.Leader+" leads now")
	}
	names := w.next(key.Voters, now.names)
	if w.Strict && len(names) == 0 {
		return s.hold(w)
	}
	return s.toward(w.group(names), w)
}

func (w *Wish) synchronous() bool { return w.Mode == Priority || w.Mode == Quorum }

// next is whom to make synchronous on the way to those who are chosen. First those go who leave. If
// nobody would be left, the old ones stay until the new ones are in.
func (w *Wish) next(voters, names Names) Names {
	stay := voters.Both(w.Chosen)
	if len(stay.Both(names)) == 0 {
		stay = voters.Both(w.Active)
	}
	switch {
	case len(stay) == 0:
		return w.Chosen
	case len(stay) < len(voters):
		return stay
	}
	return w.Chosen.With(voters.Without(w.Chosen...)...)
}

// group is how many of the names acknowledge.
func (w *Wish) group(names Names) group {
	if w.Mode == Priority {
		return group{len(names), names}
	}
	return group{min(max(w.Count, 1), len(names)), names}
}

// toward is the next step to a group of standbys, and to the key that promises what the group
// keeps.
func (s *State) toward(want group, w Wish) Step {
	now, target := groupOf(s.Names), promise(s.Leader, want.num, want.names)
	same := now.equal(want) && s.Names.Method == want.setting(w.Mode).Method
	switch {
	case same && target.Equal(s.Key):
		return Step{Why: "nothing to change"}
	case !same && want.keeps(s.Key):
		return s.change(want, w)
	case now.keeps(target):
		if !s.known(target) {
			return Step{Do: Wait, Why: fmt.Sprintf("%d of %s have yet to catch up", want.num, want.names)}
		}
		return s.write(target, want.sentence("/sync says that %d of %s have each commit"))
	}
	if rest := now.between(want); len(rest.names) > 0 && !rest.equal(now) {
		return Step{
			Do:    SetNames,
			Names: rest.setting(w.Mode),
			Why:   "synchronous standbys: only " + rest.names.String() + " stay",
		}
	}
	return s.write(Key{Leader: s.Leader}, "no synchronous standby is left")
}

// sentence says something about the group, for the log. The format takes its number and its names.
func (g group) sentence(format string) string {
	if len(g.names) == 0 {
		return "there is no synchronous standby"
	}
	return fmt.Sprintf(format, g.num, g.names)
}

// change sets the names, at once or by way of a group between the two.
func (s *State) change(want group, w Wish) Step {
	why := want.sentence("synchronous standbys: commits wait for %d of %s")
	if now := groupOf(s.Names); !now.until(want).keeps(s.Key) {
		want, why = now.between(want), why+", after an intermediate list"
	}
	return Step{Do: SetNames, Names: want.setting(w.Mode), Why: why}
}

// known reports whether what was acknowledged until now is where a key promises it: because those
// standbys were seen to have it, or because the present key promises as much.
func (s *State) known(k Key) bool {
	return len(s.Confirmed.Both(k.Voters)) >= k.Copies() || s.Key.Copies()-len(s.Key.Voters.Without(k.Voters...)) >= k.Copies()
}

// honest is a key that promises no more than is so, after somebody else has changed the names.
func (s *State) honest(w Wish) Key {
	want := w.group(w.Chosen)
	k := promise(s.Leader, want.num, want.names)
	if groupOf(s.Names).keeps(k) && len(s.Confirmed.Both(k.Voters)) >= k.Copies() {
		return k
	}
	return Key{Leader: s.Leader}
}

// hold lets commits wait for a standby to come. Those that were synchronous still have everything,
// and may lead.
func (s *State) hold(w Wish) Step {
	why := "no standby is available, and commits wait for one"
	// Names that /sync does not rely on may be those of any client, which would acknowledge
	// commits.
	if now := groupOf(s.Names); now.num > 0 && (len(now.names) == 0 || len(s.Key.Voters) > 0) {
		return Step{Why: why}
	}
	return Step{Do: SetNames, Names: group{num: 1}.setting(w.Mode), Why: why}
}

// end makes replication asynchronous: first nobody relies on the synchronous standbys any more,
// then commits no longer wait for them.
func (s *State) end(w Wish) Step {
	switch why := "replication is asynchronous"; {
	case s.Key.Leader != "":
		return Step{Do: DeleteKey, Why: why}
	case s.Names.String() != w.Own.String():
		return Step{Do: SetNames, Names: w.Own, Why: why}
	default:
		return Step{Why: why}
	}
}

func (s *State) write(k Key, why string) Step { return Step{Do: WriteKey, Key: k, Why: why} }
