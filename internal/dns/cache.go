package dns

import (
	"context"
	"sync"
	"time"
)

const (
	// staleAfter is how long a lookup waits before it uses the last response. A poll of another
	// member has two seconds in all.
	staleAfter = time.Second
	// staleAgainAfter replaces it while name servers are slow, as a search list needs several
	// queries for one name.
	staleAgainAfter = 100 * time.Millisecond
	// maxEntries bounds the memory: the embedded etcd looks up the address of each peer connection.
	maxEntries = 1024
)

// cache has the last response to each question, and the exchange that is in progress.
type cache struct {
	servers func(first string) []string

	mu      sync.Mutex
	entries map[string]*entry // by query, without its ID
}

// entry is guarded by cache.mu.
type entry struct {
	last    []byte // the last response that was not a server failure
	isSlow  bool   // the last exchange took staleAfter or longer
	running *flight
}

// flight is one exchange, shared by all callers with the same question.
type flight struct {
	began time.Time
	done  chan struct{}
	reply // set before done is closed
}

func newCache(servers func(first string) []string) *cache {
	return &cache{servers: servers, entries: map[string]*entry{}}
}

// lookup returns a response to query, possibly with another ID.
func (c *cache) lookup(ctx context.Context, query []byte, server string) ([]byte, error) {
	e := c.begin(query, server)
	var tooLate <-chan time.Time
	if e.last != nil {
		patience := staleAfter - time.Since(e.running.began)
		if e.isSlow {
			patience = 0
		}
		tooLate = time.After(max(patience, staleAgainAfter))
	}
	select {
	case <-e.running.done:
		if r := e.running.reply; !r.failed() || e.last == nil {
			return r.response, r.err
		}
	case <-tooLate:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return e.last, nil
}

// begin starts an exchange unless one is in progress, and returns a copy of the entry.
func (c *cache) begin(query []byte, server string) entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := string(query[idLength:])
	e := c.entries[key]
	if e == nil {
		c.makeRoom()
		e = &entry{}
		c.entries[key] = e
	}
	if e.running == nil {
		f := &flight{began: time.Now(), done: make(chan struct{})}
		e.running = f
		go func() { c.correct(e, exchange(query, c.servers(server), func(r reply) { c.finish(e, r) })) }()
	}
	return *e
}

func (c *cache) finish(e *entry, r reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.isDoubtful() && hasRecords(e.last) {
		r.response = e.last // a fallback server is often public, and does not know internal names
	}
	if !r.failed() {
		e.last = r.response
	}
	e.running.reply = r
	close(e.running.done)
	e.isSlow, e.running = time.Since(e.running.began) >= staleAfter, nil
}

// correct replaces a fallback server's empty answer with the late response of another, if any.
func (c *cache) correct(e *entry, response []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if response != nil && !hasRecords(e.last) {
		e.last = response
	}
}

// makeRoom drops a random entry from a full cache. c.mu is held.
func (c *cache) makeRoom() {
	for key := range c.entries {
		if len(c.entries) < maxEntries {
			return
		}
		delete(c.entries, key)
	}
}
