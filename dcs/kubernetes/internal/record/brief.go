package record

import (
	"context"

	"github.com/tanist-ha/tanist/dcs"
)

// A brief write does not get the record in its reply, and leaves Last as it is. It is done only if
// the record has the same keys as Last, and the same values in those that matter. Otherwise the
// caller makes the usual write, which brings Last up to date (safety 18.9).

// KeepAliveBriefly renews a session.
func (r *Record) KeepAliveBriefly(ctx context.Context, id string, matters func(key string) bool) (bool, error) {
	p := newPatch(r.Last())
	p.stamped[entryBeat+id] = true
	version, err := r.sendBriefly(ctx, p, id, matters)
	return version != 0, err
}

// RewriteBriefly gives another value to a key that is bound to a session, and stays so. It returns
// the version of the record after that, or 0 if it is not done.
func (r *Record) RewriteBriefly(ctx context.Context, w dcs.Write, matters func(key string) bool) (dcs.Version, error) {
	p := newPatch(r.Last())
	if p.on.Keys[w.Key].Session != w.Session.ID() {
		return 0, nil
	}
	p.write(w)
	// Last lacks the version of an earlier brief write. If this one arrives late, it still undoes
	// no more than a position: any other change comes with a write of /news, which matters.
	delete(p.tested, entryVersion+hash(w.Key))
	return r.sendBriefly(ctx, p, w.Session.ID(), matters)
}

func (r *Record) sendBriefly(
	ctx context.Context, p *patch, session string, matters func(key string) bool,
) (dcs.Version, error) {
	if p.on.TTLs[session] == 0 {
		return 0, nil
	}
	for key := range p.on.Keys {
		if matters(key) {
			p.read(key)
		}
	}
	p.tested[entryShape], p.tested[entryTTL+session] = true, true
	r.noteSent()
	version, err := r.API.PatchBriefly(ctx, r.Resource, r.Name, p.operations(r.Resource))
	if err != nil && !mayNotFit(err) {
		return 0, err
	}
	r.noteAnswered()
	return version, nil
}
