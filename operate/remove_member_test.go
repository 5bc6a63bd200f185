package operate

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/input/document"
)

// A new section slots must never hide, or be hidden by, the one that names the user's slots.
func TestSlotEntryKeepsOtherSlots(t *testing.T) {
	const entry = `"n":{"type":"physical"}`
	for _, tc := range []struct{ config, toggled string }{
		{`{"ttl":30}`, `{"ttl":30,"slots":{` + entry + `}}`},
		{`{"ttl":30,"slots":{` + entry + `}}`, `{"ttl":30}`},
		{`{"slots":{"n":null,"x":null}}`, `{"slots":{"x":null}}`},
		{`{"permanent_slots":{"x":{}}}`, `{"permanent_slots":{"x":{},` + entry + `}}`},
		{`{"permanent_slots":{},"slots":{"x":{}}}`, `{"permanent_slots":{},"slots":{"x":{},` + entry + `}}`},
		{`{"slots":["x"]}`, ""},
		{`{"slots":{"n":{"database":"d","plugin":"p"}}}`, ""},
	} {
		var got []byte
		e, err := findSlotEntry(&dcs.Config{Raw: []byte(tc.config)}, "n")
		if err == nil {
			got, err = e.toggledIn([]byte(tc.config))
		}
		if (err != nil) != (tc.toggled == "") || err == nil && !document.Same(got, []byte(tc.toggled)) {
			t.Errorf("%s becomes %s, %v; want %s", tc.config, got, err, tc.toggled)
		}
	}
}
