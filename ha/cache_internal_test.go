package ha

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

type rawCache struct{ raw []byte }

func (c *rawCache) Load() []byte          { return c.raw }
func (c *rawCache) Save(raw []byte) error { c.raw = raw; return nil }

func TestCacheIsWrittenAfterACopy(t *testing.T) {
	const ours, theirs = `{"standby_cluster":{"host":"a"}}`, `{}`
	for kind, want := range map[postgres.TaskKind]string{
		postgres.TaskRewind: ours, postgres.TaskClone: ours, postgres.TaskWipe: theirs,
	} {
		cache, now := &rawCache{[]byte(theirs)}, time.Unix(1e6, 0)
		n := &Node{cfg: Config{Cache: cache}, machine: &Machine{}}
		n.cached.raw, n.cached.checked = []byte(ours), now.Add(-time.Second)
		n.machine.view.ConfigRaw = []byte(ours)
		n.machine.view.LastTask = &state.TaskResult{Task: postgres.Task{Kind: kind}, At: now}
		n.saveConfig(now)
		n.requestGroup.Wait()
		if string(cache.raw) != want {
			t.Errorf("after %s the cache holds %s, want %s", kind, cache.raw, want)
		}
	}
}
