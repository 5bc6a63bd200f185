package hatest

import "github.com/tanist-ha/tanist/dcs"

// parseRestore: MEMBER TIMELINE [requested] [switched]: the record of a restore, or the request for
// one to the present leader. With switched, this node has switched its data directory.
func parseRestore(s *situationBuilder, w *wordScanner) {
	c := &s.v.Store.Cluster
	r := dcs.Restore{ID: "r1", SystemID: c.Initialize.SystemID, Member: w.next(), Timeline: uint32(w.number())}
	c.Restore, c.Reserved.Timeline = &r, r.Timeline
	for w.hasMore() {
		switch x := w.next(); {
		case x == "requested" && c.Leader != nil:
			c.RestoreRequest = &dcs.RestoreRequest{Restore: r, Leader: c.Leader.Meta.Created}
			if c.Restore, c.Reserved = nil, (dcs.Reserved{}); c.Config != nil {
				c.RestoreRequest.Config = c.Config.Version
			}
		case x == "switched":
			s.v.Local.Obs.Switched = r.ID
		default:
			w.failUnknownWord(x)
		}
	}
}

// parseRebuild: tanist init has begun to restore the backup of another cluster.
func parseRebuild(s *situationBuilder, _ *wordScanner) {
	c := &s.v.Store.Cluster
	c.Reserved, c.Status = dcs.Reserved{Version: 40, Rebuild: true}, dcs.Status{}
}
