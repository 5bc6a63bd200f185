package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

// A wipe of the store must not let a leader without the slot create it again (safety 16).
//
//evidence:consumers
func TestSlotsAreRememberedAcrossAWipe(t *testing.T) {
	type read struct {
		store                    string
		entry                    string // in the slots of /status; empty if there is none
		isUnlisted, hasOtherData bool
	}
	known, empty := read{store: "old", entry: "cdc"}, read{store: "new"}
	for name, test := range map[string]struct {
		reads     []read
		isMissing bool
	}{
		"wipe":              {[]read{known, empty, empty}, true},
		"two wipes":         {[]read{known, empty, {store: "third"}}, true},
		"lost before":       {[]read{{store: "old", entry: "lost:cdc"}, empty}, true},
		"never created":     {[]read{{store: "old"}, empty}, false},
		"removed and added": {[]read{known, empty, {store: "new", isUnlisted: true}, empty}, false},
		"new cluster":       {[]read{known, empty, {store: "new", hasOtherData: true}}, false},
		"published again":   {[]read{known, empty, {store: "new", entry: "cdc"}, empty}, false},
	} {
		v := &View{}
		for _, r := range test.reads {
			v.Local.Known = true
			v.Local.Obs = postgres.Observation{
				DataDir: postgres.DataDirReady, Control: &postgres.Control{SystemID: "1"}, SQL: &postgres.SQLFacts{},
			}
			if r.hasOtherData {
				v.Local.Obs.Control.SystemID = "2"
			}
			v.Settings.Slots.Permanent = nil
			if !r.isUnlisted {
				slot := postgres.NamedSlot{Name: "cdc", Database: "app", Plugin: "pgoutput"}
				v.Settings.Slots.Permanent = []settings.PermanentSlot{{NamedSlot: slot}}
			}
			c := dcs.Cluster{StoreID: r.store, Config: &dcs.Config{}}
			if r.store == "old" {
				c.Initialize = &dcs.Initialize{SystemID: "1"}
			}
			if r.entry != "" {
				c.Status.Slots = map[string]uint64{r.entry: 5}
			}
			Loaded{Cluster: c}.fold(time.Unix(1, 0), v)
		}
		if got := v.IsSlotMissingHere("cdc"); got != test.isMissing {
			t.Errorf("%s: the slot counts as missing: %v", name, got)
		}
	}
}
