// Package simclock is the time of a simulation: what happens next happens at once, and the clock
// shows when it was due.
package simclock

import "time"

// Epoch is when every simulated history begins.
var Epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// Clock is the queue of what happens next. Events at one time happen in the order in which they
// were asked for.
//
// It is the innermost loop of a simulation: the heap holds plain numbers, so that sorting it costs
// no write barriers and no allocations, and what is to be done waits in a table beside it.
type Clock struct {
	Now   time.Time // set it to Epoch before anything is asked for
	seq   uint64
	queue []event
	acts  []func()
	free  []int32 // places in acts that are empty
}

// event is a time, in nanoseconds since Epoch, and the place of what happens then.
type event struct {
	at  int64
	seq uint64
	act int32
}

func (a event) before(b event) bool { return a.at < b.at || (a.at == b.at && a.seq < b.seq) }

// At asks for do to happen at t, or now if t is past.
func (c *Clock) At(t time.Time, do func()) {
	if t.Before(c.Now) {
		t = c.Now
	}
	c.seq++
	c.push(event{int64(t.Sub(Epoch)), c.seq, c.keep(do)})
}

// After asks for do to happen in d.
func (c *Clock) After(d time.Duration, do func()) { c.At(c.Now.Add(d), do) }

// Step lets the next event happen; false if there is none before end.
func (c *Clock) Step(end time.Time) bool {
	if len(c.queue) == 0 || c.queue[0].at > int64(end.Sub(Epoch)) {
		c.Now = end
		return false
	}
	x := c.pop()
	do := c.acts[x.act]
	c.acts[x.act], c.free = nil, append(c.free, x.act)
	c.Now = Epoch.Add(time.Duration(x.at))
	do()
	return true
}

// keep puts do into the table and returns its place.
func (c *Clock) keep(do func()) int32 {
	if n := len(c.free); n > 0 {
		i := c.free[n-1]
		c.free = c.free[:n-1]
		c.acts[i] = do
		return i
	}
	c.acts = append(c.acts, do)
	return int32(len(c.acts) - 1)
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
