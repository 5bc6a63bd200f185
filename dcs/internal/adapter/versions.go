package adapter

import "github.com/tanist-ha/tanist/dcs"

// Versions has the version of each key of a read. In one store none of them goes back. A restore
// may raise the store's own counter, and then only the keys show it (safety 2.7).
type Versions map[string]dcs.Version

// VersionsOf returns the versions of entries.
func VersionsOf(entries []dcs.Entry) Versions {
	m := make(Versions, len(entries))
	for _, e := range entries {
		m[e.Key] = e.Version
	}
	return m
}

// Older returns an entry that is older than its key in v, or nil. v must date from before the
// request for entries was sent, so that a late response does not count as a restore.
func (v Versions) Older(entries []dcs.Entry) *dcs.Entry {
	for i := range entries {
		if e := &entries[i]; e.Version < v[e.Key] {
			return e
		}
	}
	return nil
}
