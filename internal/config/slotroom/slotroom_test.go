package slotroom

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestCheckChange(t *testing.T) {
	doc := func(limit, slots string) string {
		return `{"postgresql":{"parameters":{"max_replication_slots":` + limit + `}},"slots":{` + slots + `}}`
	}
	const two, three = `"x":0,"y":0`, `"x":0,"y":0,"z":0`
	members := []dcs.Member{{Name: "db-1"}, {Name: "db-2"}, {Name: "db-3"}}
	for name, c := range map[string]struct {
		old, next string
		refused   bool
	}{
		"they fit":                {doc("4", ""), doc("4", two), false},
		"a standby loses its own": {doc("4", two), doc("4", three), true},
		"named after members":     {doc("4", ""), doc("4", two+`,"db_1":0,"db_2":0,"db_3":0`), false},
		"of another kind":         {doc("4", ""), doc("4", two+`,"z":{"cluster_type":"standby"}`), false},
		"the limit is lowered":    {doc("10", three), doc("4", three), true},
		"the limit is removed": {doc("20", ""),
			`{"slots":{` + three + `,"a":0,"b":0,"c":0,"d":0,"e":0,"f":0}}`, true},
		"the limit is raised too": {doc("4", two), doc("5", three), false},
		"the lack is old":         {doc("4", three), `{"pause":true,` + doc("4", three)[1:], false},
	} {
		inForce, err := ha.Merge(ha.DefaultSettings(), []byte(c.old))
		if err != nil {
			t.Fatal(err)
		}
		if err := CheckChange([]byte(c.old), []byte(c.next), inForce, members); (err != nil) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
