package zookeeper

import (
	"cmp"
	"context"
	"io"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// tickRange is the range in which a server's tickTime is known to lie.
type tickRange struct{ least, most time.Duration }

// maxConfTries is how often a server that grants sessions may leave `conf` unanswered before its
// estimated tick counts alongside the ticks that other servers reported. One late reply must not
// slow a session down for good.
const maxConfTries = 3

// tickTime returns the tick to use for the proof of a session of ttl. It is the longest of the
// servers that reply, because the leader's tick counts and any of them may become the leader. It
// fails only if no server can be reached.
func (b *Backend) tickTime(ctx context.Context, ttl time.Duration) (time.Duration, error) {
	raw, first, err := b.pool.dial(ctx)
	if err != nil {
		return 0, err
	}
	b.learnTick(ctx, raw, first)
	b.learnTicks(ctx, b.serversWithUnknownTick(), redialInterval) // the session asks slower ones later
	return b.longestTick(ttl), nil
}

// serversWithUnknownTick lists the servers that must still be asked for their tick.
func (b *Backend) serversWithUnknownTick() []string {
	servers := b.pool.list()
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(servers, func(s string) bool { return b.ticks[s] != tickRange{} })
}

// learnTicks asks the servers in parallel, for limit at most.
func (b *Backend) learnTicks(ctx context.Context, servers []string, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var all sync.WaitGroup
	for _, server := range servers {
		all.Go(func() {
			if raw, err := b.pool.connect(ctx, server); err == nil {
				b.learnTick(ctx, raw, server)
			}
		})
	}
	all.Wait()
}

// refreshTick asks, in the background, the servers that were down or slow when the session was
// opened. A session lasts for months, and such a server may come to lead with a longer tick. The
// caller is a request of the backend.
func (s *session) refreshTick() {
	if !s.tickRefreshLock.TryLock() {
		return
	}
	b := s.backend
	b.life.Go(func() {
		defer s.tickRefreshLock.Unlock()
		b.learnTicks(b.life.Context(), b.serversWithUnknownTick(), dialTimeout)
		b.warnIfTickIsAssumed()
		if tick := b.longestTick(s.requestedTTL); s.proof.raiseTick(tick) {
			b.cfg.Logger.Warn("a ZooKeeper server has a longer tickTime than the others: "+
				"renewals take longer from now on (hint: give all servers the same tickTime, "+
				"and restart this agent if ttl is less than five of these ticks)", "tick", tick)
		}
	})
}

// warnIfTickIsAssumed warns once if a session is open, and yet no server has revealed its tick. If
// the real tick is longer than the default, a lease may outlast its session.
func (b *Backend) warnIfTickIsAssumed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	isKnown := len(b.ticks)+len(b.provisionalTicks) > 0 || b.cfg.Tick != 0
	if isKnown || b.warnedOfEstimate || b.life.Context().Err() != nil {
		return
	}
	b.warnedOfEstimate = true
	b.cfg.Logger.Warn("ZooKeeper does not report its tickTime, and the sessions that probe it have failed: "+
		"using the default (hint: set zookeeper.tick_time, or add conf to 4lw.commands.whitelist)", "tick", defaultTick)
}

// longestTick returns the longest known tick. Provisional estimates can only make it longer.
func (b *Backend) longestTick(ttl time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	ticks := maps.Clone(b.provisionalTicks)
	maps.DeleteFunc(ticks, func(server string, _ tickRange) bool {
		return len(b.ticks) > 0 && b.confAttempts[server] < maxConfTries
	})
	maps.Copy(ticks, b.ticks)
	var longest time.Duration
	if len(b.ticks) == 0 {
		longest = cmp.Or(b.cfg.Tick, defaultTick)
	}
	for server, t := range ticks {
		taken, sure := t.estimate(ttl)
		if !sure && !b.warnedOfEstimate {
			b.warnedOfEstimate = true
			b.cfg.Logger.Warn("ZooKeeper does not report its tickTime, and its session limits are inconsistent: "+
				"using an estimate (hint: set zookeeper.tick_time, or add conf to 4lw.commands.whitelist)",
				"server", server, "tick", taken)
		}
		longest = max(longest, taken)
	}
	return longest
}

// estimate returns the tick to use. One that is too long costs time, and one that is too short
// makes the proof false. So if the bounds differ because an operator has set a session limit, it
// takes the longer, as far as ttl leaves room. The lower bound is trusted if it is ZooKeeper's
// default tick, because the upper limit is often raised.
func (t tickRange) estimate(ttl time.Duration) (taken time.Duration, sure bool) {
	if t.least >= t.most || t.least == defaultTick {
		return t.least, true
	}
	return max(t.least, min(t.most, ttl/minSessionTicks)), false
}

// learnTick asks a server for its tick over raw, unless the tick is known, and closes raw. A server
// that does not reply is asked again next time.
func (b *Backend) learnTick(ctx context.Context, raw net.Conn, server string) {
	defer raw.Close()
	b.mu.Lock()
	_, known := b.ticks[server]
	b.mu.Unlock()
	if known {
		return
	}
	t, final := b.queryTick(ctx, raw, server)
	if t.least == 0 {
		b.pool.avoid(raw)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if final {
		b.ticks[server] = t
		return
	}
	b.provisionalTicks[server] = t
	b.confAttempts[server]++
}

// queryTick tries the four-letter command `conf`, which the whitelist omits by default. It falls
// back to the configured tick, and then to the session limits. Those are 2 and 20 ticks, unless an
// operator has set them.
func (b *Backend) queryTick(ctx context.Context, raw net.Conn, server string) (t tickRange, final bool) {
	answer := queryConf(ctx, raw)
	if reported, ok := parseTick(answer); ok {
		return tickRange{reported, reported}, true
	}
	if b.cfg.Tick != 0 {
		return tickRange{b.cfg.Tick, b.cfg.Tick}, true
	}
	t = b.tickFromSessionLimits(ctx, server)
	_, sure := t.estimate(0)
	// A refusal has a text. A server that was slow or cut off may reply next time.
	return t, sure || answer != ""
}

// queryConf returns the part of the server's reply to `conf` that arrives in time, possibly empty.
func queryConf(ctx context.Context, raw net.Conn) string {
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()
	_ = raw.SetDeadline(time.Now().Add(attemptTimeout(ctx)))
	if _, err := io.WriteString(raw, "conf"); err != nil {
		return ""
	}
	answer, _ := io.ReadAll(io.LimitReader(raw, 1<<16))
	return string(answer)
}

// tickFromSessionLimits derives a server's tick from its shortest and longest session. It returns
// zero if the server did not reply.
func (b *Backend) tickFromSessionLimits(ctx context.Context, server string) tickRange {
	shortest, err := b.probeGrantedTimeout(ctx, server, time.Millisecond)
	if err != nil {
		return tickRange{}
	}
	longest, err := b.probeGrantedTimeout(ctx, server, math.MaxInt32*time.Millisecond)
	if err != nil {
		return tickRange{}
	}
	return tickRange{shortest / 2, longest / 20}
}

// probeGrantedTimeout opens a session with the requested timeout, ends it, and returns the timeout
// that was granted. It logs in, because a server that enforces authentication rejects even the
// request to end the session otherwise.
func (b *Backend) probeGrantedTimeout(
	ctx context.Context, server string, requested time.Duration,
) (time.Duration, error) {
	limited, cancel := context.WithTimeout(ctx, attemptTimeout(ctx))
	defer cancel()
	raw, err := b.pool.connect(limited, server)
	if err != nil {
		return 0, err
	}
	c, err := newConn(limited, raw, server, sessionInfo{timeout: requested}, b.cfg.Auth)
	if err != nil {
		return 0, err
	}
	return c.timeout, c.closeSession(limited)
}

func parseTick(conf string) (time.Duration, bool) {
	for line := range strings.Lines(conf) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "tickTime="); ok {
			ms, err := strconv.Atoi(value)
			return time.Duration(ms) * time.Millisecond, err == nil && ms > 0
		}
	}
	return 0, false
}
