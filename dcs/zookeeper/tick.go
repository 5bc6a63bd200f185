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

// tick is what is known of a server's tickTime: it lies between the two.
type tick struct{ least, most time.Duration }

// confTries is how often a server that grants sessions may leave `conf` unanswered before the
// estimate of its tick counts beside the ticks that other servers have told. One late answer must
// not slow a session down for good.
const confTries = 3

// tickTime is the tickTime by which the proof of a session of ttl is made: the longest of the
// servers that answer, as each of them may come to lead the ensemble, and the leader's is the one
// that counts. It fails only if no server can be reached.
func (b *Backend) tickTime(ctx context.Context, ttl time.Duration) (time.Duration, error) {
	raw, first, err := b.pool.dial(ctx)
	if err != nil {
		return 0, err
	}
	b.learnTick(ctx, raw, first)
	b.learnTicks(ctx, b.untold(), redialEvery) // the session asks slower ones later
	return b.longestTick(ttl), nil
}

// untold lists the servers whose tick is not known.
func (b *Backend) untold() []string {
	servers := b.pool.list()
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(servers, func(s string) bool { return b.ticks[s] != tick{} })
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

// reviseTick asks, in the background, the servers that were down or slow when the session was
// opened. A session lasts for months, and such a server may come to lead with a longer tick. The
// caller is a request of the backend.
func (s *session) reviseTick() {
	if !s.revising.TryLock() {
		return
	}
	b := s.backend
	b.life.Go(func() {
		defer s.revising.Unlock()
		b.learnTicks(b.life.Context(), b.untold(), dialBudget)
		if tick := b.longestTick(s.asked); s.proof.lengthen(tick) {
			b.cfg.Logger.Warn("a ZooKeeper server has a longer tickTime than the others: renewals take longer from now on (hint: "+
				"give all servers the same tickTime, and restart this agent if ttl is less than five of these ticks)", "tick", tick)
		}
	})
}

// longestTick sums up what the servers have told. Provisional estimates can only make it longer.
func (b *Backend) longestTick(ttl time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	ticks := maps.Clone(b.provisional)
	maps.DeleteFunc(ticks, func(server string, _ tick) bool { return len(b.ticks) > 0 && b.tries[server] < confTries })
	maps.Copy(ticks, b.ticks)
	var longest time.Duration
	if len(b.ticks) == 0 {
		longest = cmp.Or(b.cfg.Tick, defaultTick)
	}
	for server, t := range ticks {
		taken, sure := t.taken(ttl)
		if !sure && !b.estimated {
			b.estimated = true
			b.cfg.Logger.Warn("ZooKeeper does not report its tickTime, and its session limits are inconsistent: using an estimate (hint: "+
				"set zookeeper.tick_time, or add conf to 4lw.commands.whitelist)", "server", server, "tick", taken)
		}
		longest = max(longest, taken)
	}
	return longest
}

// taken is the tick that is reckoned with. Too long a one costs time, too short a one makes the
// proof false: so where the limits of sessions differ, as somebody has set one of them, it is the
// longer, if ttl leaves room for that. The lower limit is believed if it is that of ZooKeeper's
// default tick: the upper one is often raised.
func (t tick) taken(ttl time.Duration) (taken time.Duration, sure bool) {
	if t.least >= t.most || t.least == defaultTick {
		return t.least, true
	}
	return max(t.least, min(t.most, ttl/minTicks)), false
}

// learnTick asks a server over raw, which it closes, unless it is known what it says. A server that
// does not answer is asked again the next time.
func (b *Backend) learnTick(ctx context.Context, raw net.Conn, server string) {
	defer raw.Close()
	b.mu.Lock()
	_, known := b.ticks[server]
	b.mu.Unlock()
	if known {
		return
	}
	t, final := b.askTick(ctx, raw, server)
	if t.least == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if final {
		b.ticks[server] = t
		return
	}
	b.provisional[server] = t
	b.tries[server]++
}

// askTick asks by the four-letter command `conf`, which the whitelist leaves out by default. Else
// the configured tick counts, else what the limits of sessions say: they are 2 and 20 ticks, unless
// somebody has set them.
func (b *Backend) askTick(ctx context.Context, raw net.Conn, server string) (t tick, final bool) {
	answer := askConf(ctx, raw)
	if told, ok := parseTick(answer); ok {
		return tick{told, told}, true
	}
	if b.cfg.Tick != 0 {
		return tick{b.cfg.Tick, b.cfg.Tick}, true
	}
	t = b.tickOfLimits(ctx, server)
	_, sure := t.taken(0)
	return t, sure || answer != "" // a refusal has a text; a server that was slow or cut off may tell the next time
}

// askConf returns what the server answers to `conf` in time, which may be nothing.
func askConf(ctx context.Context, raw net.Conn) string {
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()
	_ = raw.SetDeadline(time.Now().Add(third(ctx)))
	if _, err := io.WriteString(raw, "conf"); err != nil {
		return ""
	}
	answer, _ := io.ReadAll(io.LimitReader(raw, 1<<16))
	return string(answer)
}

// tickOfLimits is what a server's shortest and longest session say of its tick; zero: it did not
// answer.
func (b *Backend) tickOfLimits(ctx context.Context, server string) tick {
	shortest, err := b.grant(ctx, server, time.Millisecond)
	if err != nil {
		return tick{}
	}
	longest, err := b.grant(ctx, server, math.MaxInt32*time.Millisecond)
	if err != nil {
		return tick{}
	}
	return tick{shortest / 2, longest / 20}
}

// grant tells which timeout a server grants to a session that asks for one, and ends that session.
func (b *Backend) grant(ctx context.Context, server string, ask time.Duration) (time.Duration, error) {
	limited, cancel := context.WithTimeout(ctx, third(ctx))
	defer cancel()
	raw, err := b.pool.connect(limited, server)
	if err != nil {
		return 0, err
	}
	c, err := greet(limited, raw, server, hello{timeout: ask}, nil)
	if err != nil {
		return 0, err
	}
	_, _, err = c.do(limited, request{op: opCloseSession})
	c.close(errClosed)
	return c.timeout, err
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
