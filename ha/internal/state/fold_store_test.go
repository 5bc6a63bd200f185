package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Until the DCS is read, the server keeps the synchronous_standby_names of its files. That must
// end for a member without data too, or its clone would keep the source's list.
func TestFirstLoadConfiguresAgain(t *testing.T) {
	for _, dir := range []postgres.DataDir{postgres.DataDirReady, postgres.DataDirEmpty} {
		var v View
		v.Local.Known, v.Local.Obs.DataDir = true, dir
		v.Apply(time.Unix(1, 0), Loaded{})
		if v.Configured.Version == v.Configured.Done {
			t.Errorf("data directory %s: the settings are not applied again", dir)
		}
	}
}
