package ha_test

import (
	"testing"
	"testing/synctest"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// unwatched is a store whose watch tells nothing.
type unwatched struct{ *dcs.Client }

func (unwatched) Hints() <-chan dcs.Hint { return nil }

// When Refresh is answered, the node decides by what was written before, however late the watch is.
func TestRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var store *dcs.Client
		r := begin(t, &toy{}, func(cfg *ha.Config) {
			store = cfg.Store.(*dcs.Client)
			cfg.Store = unwatched{store}
			cfg.Parse = func(raw []byte) (ha.Settings, error) { return ha.Merge(ha.DefaultSettings(), raw) }
		})
		r.leading()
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
		r.end()
	})
}
