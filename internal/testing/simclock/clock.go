// Package simclock is the clock of a simulation. It runs the next event at once, and shows the time
// for which that event was scheduled.
package simclock

import "time"

// Epoch is when every simulated history begins.
var Epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// Clock is a queue of scheduled events. Events with the same time run in the order in which they
// were scheduled.
//
// It is the innermost loop of a simulation. The heap holds plain numbers, so that sorting it costs
// no write barriers and no allocations. The callbacks are kept in a separate table.
type Clock struct {
	Now       time.Time // set it to Epoch before scheduling anything
	seq       uint64
	queue     []event
	callbacks []func()
	free      []int32 // unused indexes in callbacks
}

// event is a time, in nanoseconds since Epoch, and the index of its callback.
type event struct {
	at       int64
	seq      uint64
	callback int32
}

func (a event) before(b event) bool { return a.at < b.at || (a.at == b.at && a.seq < b.seq) }

// At schedules do for t, or for now if t is past.
func (c *Clock) At(t time.Time, do func()) {
	if t.Before(c.Now) {
		t = c.Now
	}
	c.seq++
	c.push(event{sinceEpoch(t), c.seq, c.storeCallback(do)})
}

// After schedules do for d from now.
func (c *Clock) After(d time.Duration, do func()) { c.At(c.Now.Add(d), do) }

// Step runs the next event. If there is none up to end, it sets Now to end and returns false.
func (c *Clock) Step(end time.Time) bool {
	if len(c.queue) == 0 || c.queue[0].at > sinceEpoch(end) {
		c.Now = end
		return false
	}
	x := c.pop()
	do := c.callbacks[x.callback]
	c.callbacks[x.callback], c.free = nil, append(c.free, x.callback)
	c.Now = Epoch.Add(time.Duration(x.at))
	do()
	return true
}

// storeCallback puts do into the table and returns its index.
func (c *Clock) storeCallback(do func()) int32 {
	if n := len(c.free); n > 0 {
		i := c.free[n-1]
		c.free = c.free[:n-1]
		c.callbacks[i] = do
		return i
	}
	c.callbacks = append(c.callbacks, do)
	return int32(len(c.callbacks) - 1)
}

// push adds an event to the heap.
func (c *Clock) push(x event) {
	c.queue = append(c.queue, x)
	i := len(c.queue) - 1
	for i > 0 {
		up := (i - 1) / 2
		if !x.before(c.queue[up]) {
			break
		}
		c.queue[i] = c.queue[up]
		i = up
	}
	c.queue[i] = x
}

// pop takes the first event from the heap.
func (c *Clock) pop() event {
	first, n := c.queue[0], len(c.queue)-1
	x := c.queue[n]
	c.queue = c.queue[:n]
	i := 0
	for down := 1; down < n; down = 2*i + 1 {
		if down+1 < n && c.queue[down+1].before(c.queue[down]) {
			down++
		}
		if !c.queue[down].before(x) {
			break
		}
		c.queue[i] = c.queue[down]
		i = down
	}
	if n > 0 {
		c.queue[i] = x
	}
	return first
}

// sinceEpoch is t.Sub(Epoch) in nanoseconds, without its costly check for an overflow.
func sinceEpoch(t time.Time) int64 { return t.UnixNano() - Epoch.UnixNano() }
