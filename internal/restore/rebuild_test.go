package restore

import (
	"testing"
	"time"
)

func TestOnlyTheSameDataAreReused(t *testing.T) {
	noon := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	latest := Request{ID: "a", Purpose: Lead, Backup: "F", Timeline: 1, NewTimeline: 2, Until: 900, Rebuild: Detached}
	with := func(r Request, change func(*Request)) Request {
		change(&r)
		return r
	}
	reached := with(latest, func(r *Request) { r.Target.Time, r.Until = noon, 0 })
	unbounded := with(latest, func(r *Request) { r.Until = 0 })
	for name, c := range map[string]struct {
		earlier Request
		change  func(*Request)
		want    bool
	}{
		"another ID":                {latest, func(r *Request) { r.ID = "b" }, true},
		"a longer archive":          {latest, func(r *Request) { r.Until++ }, false},
		"an archive of unknown end": {unbounded, func(*Request) {}, false},
		"a new timeline in it":      {latest, func(r *Request) { r.NewTimeline++ }, false},
		"another backup":            {latest, func(r *Request) { r.Backup = "G" }, false},
		"a replacement":             {latest, func(r *Request) { r.Rebuild = Replacement }, false},
		"a target":                  {latest, func(r *Request) { r.Target.LSN = 800 }, false},
		"WAL after the target":      {reached, func(r *Request) { r.Until = 999 }, true},
		"another time zone":         {reached, func(r *Request) { r.Target.Time = noon.Local() }, true},
		"another time":              {reached, func(r *Request) { r.Target.Time = noon.Add(time.Second) }, false},
	} {
		if got := with(c.earlier, c.change).IsSatisfiedBy(Result{Satisfies: &c.earlier}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
	if latest.IsSatisfiedBy(Result{}) {
		t.Error("a restore without a complete copy is reused")
	}
}
