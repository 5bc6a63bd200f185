package keyfindings

import "testing"

func TestAddressThatAnOperatorWritesIsNoFinding(t *testing.T) {
	for name, want := range map[string]int{"listen_addresses": 0, "port": 0, "primary_conninfo": 1} {
		if got := OfSettings("a", []string{name + ": ignored, as it is set by the agent"}); len(got) != want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
