package ha_test

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// fileCache is a Cache whose file others can replace, and whose disk can be full.
type fileCache struct {
	mu    sync.Mutex
	raw   []byte
	full  bool
	saves int
}

func (c *fileCache) Load() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.raw
}

func (c *fileCache) Save(raw []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.full {
		return errors.New("the disk is full")
	}
	c.raw = raw
	c.saves++
	return nil
}

func TestCacheIsCheckedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := &fileCache{}
		r := startNode(t, &fakeServer{}, func(cfg *ha.Config) { cfg.Cache = cache })
		r.waitUntilLeading()
		for _, full := range []bool{true, false} {
			cache.mu.Lock()
			cache.raw, cache.full, cache.saves = []byte(`{"ttl": 99}`), full, 0
			cache.mu.Unlock()
			time.Sleep(5 * time.Minute)
		}
		r.shutDown()
		if string(cache.raw) != "{}" || cache.saves != 1 {
			t.Errorf("the cache holds %s after %d writes", cache.raw, cache.saves)
		}
	})
}

func TestLateFirstRunKeepsTheRunningPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{hasData: true, pid: 4711, primary: true}
		r := startNodeAfter(t, time.Hour, server, func(cfg *ha.Config) { cfg.Cache = &fileCache{} })
		r.waitUntilLeading()
		if pid := r.Status().Observed.Postmaster.PID; pid != 4711 {
			t.Errorf("the server was restarted, as %d", pid)
		}
		r.shutDown()
	})
}
