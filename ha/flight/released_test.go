package flight

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"testing"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// TestReleasedRecord reads what each release has written: each event, action and command, and a
// checkpoint, with all fields set. None may be lost, so what is renamed has to be translated.
func TestReleasedRecord(t *testing.T) {
	for _, release := range []string{
		"732c243", "c1d8c39", "858ce62f", "a7129f04", "7e98a92a", "318892b2", "eed64503",
	} {
		t.Run(release, func(t *testing.T) { readWhole(t, "testdata/"+release+".flight") })
	}
}

func readWhole(t *testing.T, file string) {
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if entries, broken, err := Read(bytes.NewReader(raw)); len(entries) < 60 || broken > 0 || err != nil {
		t.Errorf("%d entries, %d broken lines, error %v", len(entries), broken, err)
	}
	for line := range bytes.Lines(raw) {
		e, err := Decode(line)
		if err != nil {
			t.Errorf("%s: %v", line, err)
			continue
		}
		again, err := Encode(e)
		if err != nil {
			t.Fatal(err)
		}
		was, _ := parseJSON(line)
		is, _ := parseJSON(again)
		if lost := firstMissingPath("", was, is); lost != "" {
			t.Errorf("%T %s: %s is not read", e.Event, line[:min(len(line), 200)], lost)
		}
	}
}

// firstMissingPath returns the path of a value in was that is does not have, or "".
func firstMissingPath(path string, was, is any) string {
	switch was := was.(type) {
	case map[string]any:
		now, _ := is.(map[string]any)
		for k, v := range was {
			if _, there := now[k]; !there {
				return path + "." + k
			}
			if lost := firstMissingPath(path+"."+k, v, now[k]); lost != "" {
				return lost
			}
		}
		return ""
	case []any:
		now, _ := is.([]any)
		for i, v := range was {
			if i >= len(now) {
				return fmt.Sprintf("%s[%d]", path, i)
			}
			if lost := firstMissingPath(fmt.Sprintf("%s[%d]", path, i), v, now[i]); lost != "" {
				return lost
			}
		}
		return ""
	}
	if !reflect.DeepEqual(was, is) {
		return path
	}
	return ""
}

func TestTextsOfAnEarlierRecordGetKinds(t *testing.T) {
	const slow = `"the start took longer than primary_start_timeout"`
	e, err := Decode([]byte(`{"Event":{"Tick":{}},
		"Began":[{"Action":{"CancelTask":{"Cause":"primary_start_timeout"}}}],
		"Start":{"View":{"Lease":{"Cause":"released"},"Task":{"Cancelled":"primary_start_timeout"},
		"Local":{"StartProblem":` + slow + `},"Peers":{"a":{"Answer":{"GaveUp":` + slow + `}}}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	v := &e.Start.View
	if !v.Lease.Internal.Released || !v.Task.Internal.Overdue || v.Local.Internal.StartFault != state.StartOverdue ||
		v.Peers["a"].Answer.GaveUpKind != nodeapi.GaveUpStartTimeout || !e.Began[0].Action.(state.CancelTask).Overdue {
		t.Errorf("a kind is missing in %+v or %+v", v, e.Began)
	}
}
