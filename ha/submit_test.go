package ha_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestAsk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		if a, err := ha.Ask(t.Context(), r, ha.Look{}); err != nil || a.Observed.SQL == nil || a.ObservedAt.IsZero() {
			t.Errorf("a look: %+v, %v", a, err)
		}
		failsafe := ha.Failsafe{Ask: ha.FailsafeAsk{Name: "b"}}
		if a, err := ha.Ask(t.Context(), r, failsafe); err != nil || a.Promise != 0 || a.Refused == "" {
			t.Errorf("a leader is asked to accept another: %+v, %v", a, err)
		}
		if a, err := ha.Ask(t.Context(), r, ha.CancelRestart{}); err != nil || a.Refused == "" {
			t.Errorf("no restart is scheduled: %+v, %v", a, err)
		}
		r.shutDown()
		if _, err := ha.Ask(t.Context(), r, ha.Look{}); !errors.Is(err, ha.ErrStopped) {
			t.Errorf("after the end: %v", err)
		}
	})
}

// unwatchedStore is a store whose watch reports nothing.
type unwatchedStore struct{ *dcs.Client }

func (unwatchedStore) Hints() <-chan dcs.Hint { return nil }

// When Refresh is answered, the node decides by what was written before, however late the watch is.
func TestRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var store *dcs.Client
		r := startNode(t, &fakeServer{}, func(cfg *ha.Config) {
			store = cfg.Store.(*dcs.Client)
			cfg.Store = unwatchedStore{store}
			cfg.Parse = func(raw []byte) (ha.Settings, error) { return ha.Merge(ha.DefaultSettings(), raw) }
		})
		r.waitUntilLeading()
		synctest.Wait()
		err := store.PutConfig(t.Context(), r.Status().Cluster.Config.Version, []byte(`{"primary_start_timeout":0}`))
		if err != nil {
			t.Fatal(err)
		}
		if synctest.Wait(); r.Status().Settings.PrimaryStartTimeout == 0 {
			t.Fatal("the node knows of the change without a watch")
		}
		if _, err := r.Submit(t.Context(), ha.Refresh{}); err != nil {
			t.Fatal(err)
		}
		if got := r.Status().Settings.PrimaryStartTimeout; got != 0 {
			t.Errorf("primary_start_timeout is %v", got)
		}
		r.shutDown()
	})
}
