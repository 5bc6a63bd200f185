package hatest

import (
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// parseData: [stored N@LSN] [marked] [mark-until N@LSN] [replaced TIME] [until N@LSN] [withheld]
// [forked] [name-taken] [name-unchecked] [knows-members] [searched TIME] [found NAME TIME]
// [was-member] [embedded-store] [stopped-first] [primary-lost] [padding START]: what is known of
// our data directory. It follows the line for local.
func parseData(s *situationBuilder, w *wordScanner) {
	d, o := &s.v.Internal.Data, &s.v.Local.Obs
	for w.hasMore() {
		switch x := w.next(); x {
		case "stored":
			o.Stored = w.position()
		case "cache-was-empty":
			s.v.Internal.CacheWasEmpty = true
		case "was-member":
			s.v.Internal.WasMember = true
		case "stopped-first":
			s.v.Internal.MissedWAL.IsPossible = true
		case "embedded-store":
			s.v.Self.EmbeddedStore = true
		case "primary-lost":
			s.v.Internal.MissedWAL.WasPrimaryLost = true
		case "padding":
			o.Control.Padding = o.Control.Checkpoint - w.lsn()
		case "marked":
			o.Replaced = &postgres.Replaced{}
		case "mark-until":
			o.Replaced = &postgres.Replaced{Until: w.position()}
		case "replaced":
			d.Replaced, d.Since = "the data directory was rolled back", w.time()
		case "until":
			d.Until = w.position()
		case "deleted": // under the running server
			o.DataDir, o.Control, o.Problem = postgres.DataDirForeign, nil, "pg_control is missing"
		case "name-taken":
			o.NameTaken = true
		case "name-unchecked":
			s.isNameUnchecked = true
		case "knows-members":
			o.KnowsMembers = true
		case "searched":
			s.v.LastTask = &ha.TaskResult{Task: postgres.Task{Kind: postgres.TaskFindMember}, At: w.time()}
		case "found":
			s.v.Internal.Outside.Server = postgres.Upstream{Name: w.next(), Host: "elsewhere", Port: 5432}
			s.v.Internal.Outside.At = w.time()
		case "withheld":
			d.Withheld = true
		case "forked":
			d.Forked = true
		default:
			w.failUnknownWord(x)
		}
	}
}

// assumeNameChecked makes a standby leader one that has just looked at its source's names.
func (s *situationBuilder) assumeNameChecked() {
	if !s.v.Settings.StandbyCluster || s.isNameUnchecked {
		return
	}
	if s.v.Results == nil {
		s.v.Results = map[postgres.TaskKind]*ha.TaskResult{}
	}
	s.v.Results[postgres.TaskCheckName] = &ha.TaskResult{At: s.now}
}

// position reads N@LSN.
func (w *wordScanner) position() postgres.Position {
	one := &wordScanner{noun: w.noun, rest: []string{w.next()}}
	switches := one.switches()
	if w.fail(one.err); len(switches) == 0 {
		w.failUnknownWord("in place of N@LSN")
		return postgres.Position{}
	}
	return postgres.Position{Timeline: switches[0].Parent, LSN: switches[0].LSN}
}
