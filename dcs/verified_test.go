package dcs

import (
	"strconv"
	"testing"
	"time"
)

func TestVerifiedOnlyForTheSameData(t *testing.T) {
	upgraded := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	id := strconv.FormatInt(upgraded.Unix()<<32|4711, 10)
	before, after := upgraded.Add(-time.Hour), upgraded.Add(time.Hour)
	for name, c := range map[string]struct {
		Verified
		want bool
	}{
		"of these data":             {Verified{At: before, SystemID: id}, true},
		"of a version rolled back":  {Verified{At: after, SystemID: "7000000000000000015"}, false},
		"by 0.5.0, before upgrade":  {Verified{At: before}, false},
		"by 0.5.0, after upgrading": {Verified{At: after}, true},
	} {
		keys := Cluster{Initialize: &Initialize{SystemID: id}, Upgrade: &Upgrade{SystemID: id}, Verified: &c.Verified}
		if got := keys.CurrentVerified() != nil; got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
