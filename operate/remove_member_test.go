package operate

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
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

func TestRemovalWarnsOfSilentMembers(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	data := dcs.MemberData{APIURL: server.URL + "/patroni"}
	keys := dcs.Cluster{Members: []dcs.Member{{Name: "a", Data: data}, {Name: "b", Data: data}}}
	var got []Progress
	c := &Cluster{client: New(nil, Options{}).opt.Client}
	c.warnOfSilentMembers(t.Context(), keys, "b", func(p Progress) { got = append(got, p) })
	if len(got) != 1 || got[0].Kind != Warning || !strings.Contains(got[0].Message, "could not ask a") {
		t.Errorf("reported %+v", got)
	}
}
