package ha_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/tanist-ha/tanist/ha"
)

func TestAsk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := begin(t, &toy{}, nil)
		r.leading()
		if a, err := ha.Ask(t.Context(), r, ha.Look{}); err != nil || a.Observed.SQL == nil || a.ObservedAt.IsZero() {
			t.Errorf("a look: %+v, %v", a, err)
		}
		if a, err := ha.Ask(t.Context(), r, ha.Failsafe{Ask: ha.FailsafeAsk{Name: "b"}}); err != nil || a.Promise != 0 || a.Refused == "" {
			t.Errorf("a leader is asked to accept another: %+v, %v", a, err)
		}
		if a, err := ha.Ask(t.Context(), r, ha.CancelRestart{}); err != nil || a.Refused == "" {
			t.Errorf("no restart is scheduled: %+v, %v", a, err)
		}
		r.end()
		if _, err := ha.Ask(t.Context(), r, ha.Look{}); !errors.Is(err, ha.ErrStopped) {
			t.Errorf("after the end: %v", err)
		}
	})
}
