package zookeeper

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

// A tool and the members detect each other's transactions only if they use the same guard.
func TestNamespaceUsesTheGuardOfTheCluster(t *testing.T) {
	b := &Backend{cfg: Config{Namespace: "/service/"}}
	for _, c := range []struct {
		keys  []string
		guard string // empty: refused
	}{
		{[]string{"/service/a/config"}, "/service/a/tanist-guard"},
		{[]string{"/service/15/main/vip", "/service/15/main/members/m"}, "/service/15/main/tanist-guard"},
		{[]string{"/service/a/tool/x", "/service/a/vip"}, "/service/a/tanist-guard"},
		{[]string{"/service/a/config", "/service/b/config"}, ""},
		{[]string{"/other/a/config"}, ""},
	} {
		var tx dcs.Txn
		for _, key := range c.keys {
			tx.Do = append(tx.Do, dcs.Write{Key: key})
		}
		_, err := b.validateTxn(tx)
		if got := b.guardOf(tx); (err != nil) != (c.guard == "") || err == nil && got != c.guard {
			t.Errorf("%q: %s, %v", c.keys, got, err)
		}
	}
}
