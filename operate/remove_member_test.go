package operate

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/config/document"
)

func TestWithoutSlotEntry(t *testing.T) {
	for _, tc := range []struct{ config, want string }{
		{`{"ttl":30}`, ""},
		{`{"ttl":30,"slots":{"n":{"type":"physical"}}}`, `{"ttl":30,"slots":{}}`},
		{`{"slots":{"n":null,"x":null}}`, `{"slots":{"x":null}}`},
		{`{"permanent_slots":{"n":{}},"slots":{"n":{},"x":{}}}`, `{"permanent_slots":{},"slots":{"x":{}}}`},
		{`{"slots":["n"]}`, ""},
		{`{"slots":{"n":{"database":"d","plugin":"p"}}}`, ""},
	} {
		got, err := withoutSlotEntry([]byte(tc.config), "n")
		if err != nil || (got == nil) != (tc.want == "") || got != nil && !document.Same(got, []byte(tc.want)) {
			t.Errorf("%s becomes %s, %v; want %s", tc.config, got, err, tc.want)
		}
	}
}
