package record

import (
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// patch is a change of the record, planned on one State. It tests each entry that the plan has
// read, so it may be applied to any later state in which those are the same (safety 18.1).
type patch struct {
	on      *State
	tested  map[string]bool
	set     map[string]string
	stamped map[string]bool // get the resourceVersion
	removed []string
}

func newPatch(on *State) *patch {
	return &patch{on: on, tested: map[string]bool{}, set: map[string]string{}, stamped: map[string]bool{}}
}

// read returns a key, and makes the patch depend on it. JSON Patch cannot test for absence.
func (p *patch) read(key string) (dcs.Entry, bool) {
	e, exists := p.on.Keys[key]
	if exists {
		p.tested[entryVersion+hash(key)] = true
	} else {
		p.tested[entryShape] = true
	}
	return e, exists
}

func (p *patch) write(w dcs.Write) {
	old, exists := p.read(w.Key)
	h, session := hash(w.Key), ""
	p.stamped[entryChanged] = true
	if w.Delete {
		if exists {
			p.removeKey(w.Key)
		}
		return
	}
	if w.Session != nil {
		session = w.Session.ID()
	}
	p.set[entryValue+h], p.stamped[entryVersion+h] = encodeValue(w.Key, session, w.Value), true
	if !exists {
		p.stamped[entryCreated+h] = true
	}
	if !exists || old.Session != session {
		p.stamped[entryShape] = true
	}
}

func (p *patch) removeKey(key string) {
	h := hash(key)
	p.removed = append(p.removed, entryValue+h, entryVersion+h, entryCreated+h)
	p.stamped[entryChanged], p.stamped[entryShape] = true, true
}

// endSession removes a session with its keys. The shape proves that they are all.
func (p *patch) endSession(id string) {
	p.tested[entryShape], p.tested[entryTTL+id] = true, true
	p.removed = append(p.removed, entryTTL+id, entryBeat+id)
	for key, e := range p.on.Keys {
		if e.Session == id {
			p.removeKey(key)
		}
	}
}

// fits reports whether the tests of the patch hold in s.
func (p *patch) fits(s *State) bool {
	for name := range p.tested {
		if s.entries[name] != p.on.entries[name] {
			return false
		}
	}
	return s.UID == p.on.UID
}

// growth is how many bytes the values grow by.
func (p *patch) growth() (n int) {
	for name, text := range p.set {
		n += len(text) - len(p.on.entries[name])
	}
	return n
}

func (p *patch) largestValue() (n int) {
	for _, text := range p.set {
		n = max(n, len(text))
	}
	return n
}

func (p *patch) operations(r api.Resource) []api.Operation {
	at := "/data/"
	if r == api.Endpoints {
		at = "/metadata/annotations/"
	}
	ops := []api.Operation{{Op: "test", Path: "/metadata/uid", Value: p.on.UID}}
	for _, name := range slices.Sorted(maps.Keys(p.tested)) {
		ops = append(ops, api.Operation{Op: "test", Path: at + name, Value: p.on.entries[name]})
	}
	for _, name := range p.removed {
		ops = append(ops, api.Operation{Op: "remove", Path: at + name})
	}
	for name, text := range p.set {
		ops = append(ops, api.Operation{Op: "add", Path: at + name, Value: text})
	}
	for name := range p.stamped {
		ops = append(ops, api.Operation{Op: "copy", Path: at + name, From: "/metadata/resourceVersion"})
	}
	if p.on.managed { // this value clears them, and the server then keeps none
		ops = append(ops, api.Operation{Op: "add", Path: "/metadata/managedFields", Value: []struct{}{{}}})
	}
	return ops
}
