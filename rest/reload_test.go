package rest

import (
	"errors"
	"net/http"
	"testing"

	"github.com/tanist-ha/tanist/rest/resttest"
)

func TestReload(t *testing.T) {
	for name, tc := range map[string]struct {
		reload func() error
		code   int
		text   string
	}{
		"done": {func() error { return nil }, http.StatusAccepted, "reload scheduled"},
		"not taken": {
			func() error { return errors.New("ttl: must be a number") }, http.StatusInternalServerError,
			"ttl: must be a number",
		},
		"no file": {nil, http.StatusNotImplemented, "the program of this node has no configuration file to reload"},
	} {
		t.Run(name, func(t *testing.T) {
			st := primary()
			cfg := testConfig(resttest.NewNode(now, st), resttest.NewStore(st.Cluster))
			cfg.Reload = tc.reload
			if w := send(newHandler(t, cfg), "POST", "/reload", ""); w.Code != tc.code || w.Body.String() != tc.text {
				t.Errorf("%d %q, want %d %q", w.Code, w.Body, tc.code, tc.text)
			}
		})
	}
}
