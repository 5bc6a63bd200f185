package bridge

import (
	"maps"
	"time"

	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// cache has the newest copies of objects that were received. It decides nothing: a write that is
// based on it tests the version.
type cache struct {
	byName  map[string]*api.Object // replaced, never changed
	updated time.Time
}

// replace takes the result of a list that began at sent.
func (c *cache) replace(items []*api.Object, sent time.Time) {
	if sent.After(c.updated) {
		c.byName, c.updated = byName(items), time.Now()
		return
	}
	for _, o := range items {
		c.update(api.Event{Object: o})
	}
}

func (c *cache) update(e api.Event) (isNew bool) {
	if isNew = e.Object.Version() > c.byName[e.Object.Metadata.Name].Version(); isNew {
		c.byName, c.updated = after(c.byName, e), time.Now()
	}
	return isNew
}

func byName(items []*api.Object) map[string]*api.Object {
	objects := make(map[string]*api.Object, len(items))
	for _, o := range items {
		objects[o.Metadata.Name] = o
	}
	return objects
}

// after returns a copy of objects with the change.
func after(objects map[string]*api.Object, e api.Event) map[string]*api.Object {
	next := make(map[string]*api.Object, len(objects)+1)
	maps.Copy(next, objects)
	if next[e.Object.Metadata.Name] = e.Object; e.Deleted {
		delete(next, e.Object.Metadata.Name)
	}
	return next
}
