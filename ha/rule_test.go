package ha_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

func TestInsert(t *testing.T) {
	pass := func(time.Time, *ha.View) ha.Verdict { return ha.Pass("not now") }
	standard := ha.StandardRules()
	before := standard.IDs()
	book, err := standard.Insert(ha.Before("vacant.acquire"),
		ha.Rule{ID: "own.a", Check: pass}, ha.Rule{ID: "own.b", Check: pass})
	if err != nil {
		t.Fatal(err)
	}
	if book, err = book.Insert(ha.After("vacant.acquire"), ha.Rule{ID: "own.c", Check: pass}); err != nil {
		t.Fatal(err)
	}
	i := slices.Index(before, "vacant.acquire")
	want := slices.Concat(before[:i], []ha.RuleID{"own.a", "own.b", "vacant.acquire", "own.c"}, before[i+1:])
	if !slices.Equal(book.IDs(), want) {
		t.Errorf("got %v", book.IDs())
	}
	if !slices.Equal(standard.IDs(), before) {
		t.Error("the book that was copied has changed")
	}
	for want, r := range map[string]ha.Rule{
		"no Check":              {ID: "own.d"},
		`named "own.a" already`: {ID: "own.a", Check: pass},
	} {
		if _, err := book.Insert(ha.After("own.a"), r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	_, err = book.Insert(ha.After("own.z"), ha.Rule{ID: "own.d", Check: pass})
	if err == nil || !strings.Contains(err.Error(), `no rule named "own.z"`) {
		t.Error(err)
	}
}

// A custom rule that waits is evaluated again at the end of its wait, and then skipped.
func TestCustomWaitExpires(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	end := now.Add(3 * time.Second)
	wait := func(time.Time, *ha.View) ha.Verdict { return ha.Wait("for 100%", end) }
	book, err := ha.StandardRules().Insert(ha.Before("authority.overdue"), ha.Rule{ID: "own.wait", Check: wait})
	if err != nil {
		t.Fatal(err)
	}
	book.Sections[0].Applies = func(time.Time, *ha.View) (bool, string) { return true, "" }
	view := ha.View{Settings: ha.DefaultSettings()}
	if d := book.Decide(now, &view); d.Reason.Rule != "own.wait" || d.Reason.Text != "for 100%" || !d.Next.Equal(end) {
		t.Errorf("%+v", d)
	}
	if d := book.Decide(end, &view); d.Reason.Rule == "own.wait" || d.Trace[0].Why != "for 100%: waited long enough" {
		t.Errorf("%+v", d)
	}
}
