package pgbouncer

import (
	"slices"
	"testing"
)

func TestOnlyHangingClientsAreDropped(t *testing.T) {
	hanging := row{"ptr": "s1", "link": "c1"}
	clients := map[string]row{
		"c1": {"link": "s1", "id": "7"}, "c2": {"link": "s2", "id": "8"}, "c3": {"link": "s3"}, "idle": {"id": "9"},
	}
	for name, c := range map[string]struct {
		other row
		want  []string // nil: all clients of the database
	}{
		"two clients hang":                 {row{"ptr": "s2", "link": "c2"}, []string{"7", "8"}},
		"a client is logging in":           {row{"ptr": "s2", "link": "c9"}, nil},
		"its pointer has been used again":  {row{"ptr": "s2", "link": "idle"}, nil},
		"a connection has no client":       {row{"ptr": "s2", "link": ""}, nil},
		"PgBouncer does not show their ID": {row{"ptr": "s3", "link": "c3"}, nil},
	} {
		ids, ok := clientIDs([]row{hanging, c.other}, clients)
		if !slices.Equal(ids, c.want) || ok != (c.want != nil) {
			t.Errorf("%s: got %v, %t; want %v", name, ids, ok, c.want)
		}
	}
}
