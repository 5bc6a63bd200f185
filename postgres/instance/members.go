package instance

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

const (
	// maxAbsentMembers limits the record where each new member has a new name.
	maxAbsentMembers = 16
	// findMemberTimeout is how long a former member's server may take to answer.
	findMemberTimeout = 3 * time.Second
	// acceptTimeout is how long its host may then take to accept a TCP connection. The two together
	// must fit into the time that the rules give the task.
	acceptTimeout = time.Second
)

// memberRecord is the state of RememberMembers.
type memberRecord struct {
	latest  atomic.Pointer[knownMembers]
	writing sync.Mutex
	failed  atomic.Bool // the last write has failed
}

type knownMembers struct {
	present []postgres.Upstream
	removed []string
}

// RememberMembers records the cluster's members beside the data directory, in the background, for
// [postgres.TaskFindMember]. Absent members stay in the record: they may come back, and lead, while
// this agent is down. Those that an operator has removed do not.
func (i *Instance) RememberMembers(present []postgres.Upstream, removed []string) {
	r := &i.members
	last := r.latest.Swap(&knownMembers{present, removed})
	if last != nil && slices.Equal(last.present, present) && slices.Equal(last.removed, removed) && !r.failed.Load() {
		return
	}
	i.life.Go(func(context.Context) {
		r.writing.Lock()
		defer r.writing.Unlock()
		err := i.recordMembers(*r.latest.Load())
		if failedBefore := r.failed.Swap(err != nil); err != nil && !failedBefore {
			i.log.Warn("the other members could not be recorded: if this agent is started with an empty DCS, it may "+
				"not notice that they are running", "error", err)
		}
	})
}

func (i *Instance) recordMembers(known knownMembers) error {
	former, err := i.data.ReadMembers()
	if err != nil {
		i.log.Warn("the record of the other members is replaced", "error", err)
	}
	hadRecord := len(former) > 0 || err != nil
	absent := slices.DeleteFunc(withoutMembers(former, known.present), func(m postgres.Upstream) bool {
		return slices.Contains(known.removed, m.Name)
	})
	all := slices.Concat(known.present, absent[:min(len(absent), maxAbsentMembers)])
	all = slices.DeleteFunc(all, func(m postgres.Upstream) bool { return m.Name == i.cfg.Name })
	if len(all) == 0 && !hadRecord {
		return nil
	}
	return i.data.WriteMembers(all)
}

// withoutMembers removes from all those that have the name or the address of one of others.
func withoutMembers(all, others []postgres.Upstream) []postgres.Upstream {
	return slices.DeleteFunc(all, func(a postgres.Upstream) bool {
		return slices.ContainsFunc(others, func(b postgres.Upstream) bool {
			return a.Name == b.Name || a.Host == b.Host && a.Port == b.Port
		})
	})
}

// findMember carries out TaskFindMember. All are asked at once, as a lost host takes the whole
// timeout.
func (i *Instance) findMember(ctx context.Context, present []postgres.Upstream) (*postgres.Upstream, error) {
	former, err := i.data.ReadMembers()
	if err != nil {
		return nil, err
	}
	control, err := i.data.ReadControl(ctx)
	if err != nil {
		return nil, err
	}
	former = withoutMembers(former, present)
	answers := make([]bool, len(former))
	var all sync.WaitGroup
	for n := range former {
		all.Go(func() { answers[n] = i.mayServe(ctx, &former[n], control.SystemID) })
	}
	all.Wait()
	if n := slices.Index(answers, true); n >= 0 {
		return &former[n], nil
	}
	return nil, context.Cause(ctx)
}

// mayServe reports whether a server at u may have that system identifier. One that accepts the
// connection and is slow to log us in counts: it may be waiting for a name server or for LDAP. So
// does one that is starting, or has no connection left.
func (i *Instance) mayServe(ctx context.Context, u *postgres.Upstream, systemID string) bool {
	asking, cancel := context.WithTimeout(ctx, findMemberTimeout)
	defer cancel()
	id, err := i.systemIDOf(asking, u)
	if err == nil {
		return id == systemID
	}
	i.log.Debug("a former member does not answer", "member", u.Name, "error", err)
	code := sqlresult.Code(err)
	if code == postgres.CodeCannotConnectNow || code == postgres.CodeTooManyConnections {
		return true
	}
	if asking.Err() == nil && !isTimeout(err) {
		return false
	}
	conn, err := (&net.Dialer{Timeout: acceptTimeout}).DialContext(ctx, "tcp", session.HostPort(u.Host, u.Port))
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return err == nil
}

func (i *Instance) systemIDOf(ctx context.Context, u *postgres.Upstream) (string, error) {
	conn, err := i.openUpstream(ctx, u)
	if err != nil {
		return "", err
	}
	defer sqlresult.Close(conn)
	id, err := sqlresult.Identify(ctx, conn)
	if err != nil {
		return "", err
	}
	return id.SystemID, nil
}
