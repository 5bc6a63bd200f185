// Package record keeps keys and sessions in one ConfigMap or Endpoints object. A transaction is one
// JSON Patch, and the members end each other's sessions (safety 18.1 to 18.3).
package record

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// Options say where the record is. All are required.
type Options struct {
	API      *api.Client
	Resource api.Resource
	Name     string
	Labels   api.Labels
	// Owner returns the object that a new record belongs to.
	Owner func(context.Context) (*api.Object, error)
	// Changed is called when Last has changed.
	Changed func()
	// Answered is called when a write was answered, with the time since the first one that was not.
	Answered func(waited time.Duration)
	Now      func() time.Time // a monotonic clock
	Logger   *slog.Logger
}

// Record is a handle on the record. It is safe for concurrent use.
type Record struct {
	Options
	handle string        // part of the ids of our sessions
	wake   chan struct{} // for EndOverdueSessions

	mu       sync.Mutex
	last     *State
	received time.Time             // when last or the beats came
	beats    map[string]*Countdown // by session
	beatsOf  dcs.Version           // the version that beats follow; it may be above that of last
	waiting  time.Time             // when the first unanswered write was sent
	opened   int
	restores int // how often a key went back
}

// New sends nothing.
func New(o Options) *Record {
	return &Record{
		Options: o, handle: rand.Text()[:12], wake: make(chan struct{}, 1),
		last: Decode(o.Resource, nil), beats: map[string]*Countdown{},
	}
}

// Last returns the newest state that was received. It may be out of date.
func (r *Record) Last() *State {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// Observe takes note of a state. sent is when its linearizable request began, or zero if it came
// from a watch. Only such a request can show that the record is gone, or was restored.
func (r *Record) Observe(s *State, sent time.Time) {
	r.mu.Lock()
	isLatest := sent.After(r.received)
	isNewer := isLatest || s.Version > r.last.Version
	if isNewer {
		r.countRestore(s)
		r.last, r.received = s, time.Now()
	}
	if isLatest || isNewer && s.Version >= r.beatsOf {
		r.observeBeats(s.Beats())
	}
	r.mu.Unlock()
	if isNewer {
		r.Changed()
	}
}

// countRestore notices an old copy that was written over the record. That keeps the uid and raises
// the version, so only the keys show it (safety 2.7).
func (r *Record) countRestore(s *State) {
	for key, e := range s.Keys {
		if was := r.last.Keys[key].Version; s.UID == r.last.UID && e.Version < was {
			r.Logger.Warn("a key in Kubernetes went back to an older version: it was probably restored from a backup",
				"key", key, "was", was, "is", e.Version)
			r.restores++
			return
		}
	}
}

// StoreID identifies the store that s is a state of. It is empty if the record does not exist.
func (r *Record) StoreID(s *State) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.UID == "" || r.restores == 0 {
		return s.UID
	}
	return fmt.Sprint(s.UID, "/", r.restores)
}

func (r *Record) fetch(ctx context.Context) (*State, error) {
	sent := time.Now()
	o, err := r.API.Get(ctx, r.Resource, r.Name)
	if err != nil {
		return nil, err
	}
	if o != nil && !r.Labels.Match(o) {
		return nil, r.API.NotOurs(r.Resource, r.Name, r.Labels)
	}
	s := Decode(r.Resource, o)
	r.Observe(s, sent)
	return s, nil
}

// Create creates the record, unless it exists.
func (r *Record) Create(ctx context.Context) (*State, error) {
	owner, err := r.Owner(ctx)
	if err != nil {
		return nil, err
	}
	o := &api.Object{
		Metadata: api.Metadata{Name: r.Name, Labels: r.Labels, OwnerReferences: []api.Reference{
			{APIVersion: "v1", Kind: r.Resource.Kind(), Name: owner.Metadata.Name, UID: owner.UID()},
		}},
		Data: map[string]string{entryChanged: "0", entryShape: "0"},
	}
	if r.Resource == api.Endpoints {
		o.Data[api.KeepAnnotation] = "{}"
		o.Metadata.Annotations, o.Data = o.Data, nil
	}
	if _, err := r.API.Create(ctx, r.Resource, o); err != nil && !api.IsConflict(err) {
		return nil, err
	}
	return r.fetch(ctx)
}

// Apply carries out tx, without its Count, and returns the resulting state. It also renews the
// session renewed, unless that is empty.
func (r *Record) Apply(ctx context.Context, tx dcs.Txn, renewed string) (*State, error) {
	if len(tx.Do) == 0 && renewed == "" {
		s, err := r.fetch(ctx)
		if err != nil {
			return nil, err
		}
		return s, Compare(tx.If, s.Keys)
	}
	return r.commit(ctx, func(p *patch) error {
		if err := p.on.CheckSessions(tx, renewed); err != nil {
			return err
		}
		if err := Compare(tx.If, p.on.Keys); err != nil {
			return err
		}
		for _, c := range tx.If {
			p.read(c.Key)
		}
		for _, w := range tx.Do {
			p.write(w)
		}
		if renewed != "" {
			p.stamped[entryBeat+renewed] = true
		}
		sessions := sessionsOf(tx, renewed)
		for _, id := range sessions {
			p.tested[entryTTL+id] = true
		}
		if len(sessions) > 0 {
			return nil
		}
		return r.checkRoom(p)
	})
}

// reserve is the room for writes under a session, and for small values such as /sync. Members must
// be able to join and lead when the history has filled the record.
const reserve, smallValue = 64 << 10, 4 << 10

func (r *Record) checkRoom(p *patch) error {
	limit := 1<<20 - reserve
	if r.Resource == api.Endpoints {
		limit = 256<<10 - reserve
	}
	if size := p.on.size() + p.growth(); p.growth() > 0 && p.largestValue() > smallValue && size > limit {
		return api.Failure("patch "+string(r.Resource)+"/"+r.Name, dcs.ErrUnavailable,
			fmt.Errorf("it would have %d bytes, and there is room for %d", size, limit),
			"max_timelines_history limits the history")
	}
	return nil
}

// Touch raises the versions of the record, and changes no key.
func (r *Record) Touch(ctx context.Context) error {
	_, err := r.commit(ctx, func(p *patch) error {
		if p.on.UID == "" {
			return errNothingToDo
		}
		p.stamped[entryChanged] = true
		return nil
	})
	if errors.Is(err, errNothingToDo) {
		return nil
	}
	return err
}

var errNothingToDo = errors.New("nothing to do")

// commit sends the patch that plan makes. An error of plan counts only on a state that was read
// during this call. A patch is planned again only after the server has refused it.
func (r *Record) commit(ctx context.Context, plan func(*patch) error) (*State, error) {
	for s, isFresh := r.Last(), false; ; isFresh = true {
		p := newPatch(s)
		err := plan(p)
		switch {
		case !isFresh && (err != nil || s.UID == ""):
			s, err = r.fetch(ctx)
		case err != nil:
		case s.UID == "":
			s, err = r.Create(ctx)
		default:
			var done bool
			if s, done, err = r.send(ctx, p); done {
				return s, nil
			}
		}
		if err != nil {
			return nil, err
		}
	}
}

// send returns the state after p, or the newer state that p does not fit.
func (r *Record) send(ctx context.Context, p *patch) (s *State, done bool, err error) {
	sent := time.Now()
	r.noteSent()
	o, refusal := r.API.Patch(ctx, r.Resource, r.Name, p.operations(r.Resource))
	if refusal != nil && !mayNotFit(refusal) {
		return nil, false, refusal
	}
	r.noteAnswered()
	if refusal == nil {
		s = Decode(r.Resource, o)
		r.Observe(s, sent)
		return s, true, nil
	}
	// The server does not say which test has failed, and answers the same to an object that is too
	// large.
	if s, err = r.fetch(ctx); err == nil && p.fits(s) {
		err = refusal
	}
	return s, false, err
}

// mayNotFit reports whether the server has refused a patch as it does when a test fails.
func mayNotFit(err error) bool {
	return api.IsInvalid(err) || api.IsNotFound(err) || api.IsConflict(err)
}
