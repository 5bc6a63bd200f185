package drivertest

import "github.com/tanist-ha/tanist/postgres"

// expectDown does not wait: a node releases the leader key as soon as a stop has returned.
func (s *story) expectDown(x *server) *postgres.Observation {
	s.Helper()
	o := x.Postgres.Observe(s.ctx)
	s.expect(x, &o, o.Postmaster == nil && o.SQL == nil && o.Accepting == postgres.AcceptingNo,
		"a server that is down must have no Postmaster, SQL or Accepting")
	s.expect(x, &o, o.DataDir == postgres.DataDirReady && o.Control != nil && o.Control.SystemID == s.systemID,
		"a server that is down must be DataDirReady, with the cluster's Control.SystemID")
	s.expect(x, &o, x.Write(s.ctx) != nil, "a server that is reported as down must not accept writes")
	return &o
}

func (s *story) expectExit(x *server, p *postgres.Postmaster) {
	s.Helper()
	s.await(x, "Exits must report the end of the observed Postmaster", func(o *postgres.Observation) bool {
		_, isReported := x.exited.Load(*p)
		return isReported && o.Postmaster == nil
	})
}

func (s *story) expectPrimary(x *server, timeline postgres.Timeline) *postgres.Observation {
	s.Helper()
	o := s.answer(x)
	s.expect(x, o, o.DataDir == postgres.DataDirReady && !o.SQL.InRecovery && !o.Standby && !o.Closed,
		"a primary must be DataDirReady, and neither InRecovery, a Standby nor Closed")
	s.expect(x, o, o.SQL.Timeline == timeline && o.SQL.Flush > 0,
		"a primary must report SQL.Flush, and the SQL.Timeline that it was promoted to")
	return o
}

func (s *story) expectStandby(x *server) {
	s.Helper()
	o := s.answer(x)
	s.expect(x, o, o.SQL.InRecovery && o.Standby && x.Write(s.ctx) != nil,
		"a server that is started without AsPrimary must be a Standby, InRecovery, and refuse writes")
}

// expectStream checks both ends of a replication connection, and that a commit arrives over it.
func (s *story) expectStream(standby, primary *server, timeline postgres.Timeline) {
	s.Helper()
	s.await(standby, "SQL.Receiver must be streaming, with the Host and Port of the upstream",
		func(o *postgres.Observation) bool {
			return o.SQL != nil && o.SQL.Replication() == "streaming" &&
				o.SQL.Receiver.Host == primary.Host && o.SQL.Receiver.Port == primary.Port
		})
	written := s.write(primary)
	s.await(standby, "SQL.Received and Replayed must reach a commit of the primary, on its SQL.Timeline",
		func(o *postgres.Observation) bool {
			return o.SQL != nil && o.SQL.Timeline == timeline && o.SQL.Received >= written && o.SQL.Replayed >= written
		})
	s.await(primary, "SQL.Senders must have the standby under its member's name, streaming, with its Flush",
		func(o *postgres.Observation) bool {
			sender := senderOf(o, standby)
			return sender.State == "streaming" && sender.Flush >= written
		})
}

func (s *story) expectSyncNames(x *server, names string) {
	s.Helper()
	s.await(x, "a primary and a standby must both report SQL.SynchronousStandbyNames as configured, and SyncSettled",
		func(o *postgres.Observation) bool {
			return o.SQL != nil && o.SQL.SynchronousStandbyNames == names && (o.SQL.SyncSettled || names == "")
		})
}
