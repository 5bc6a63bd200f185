package identity

import "testing"

func TestCheck(t *testing.T) {
	asked := Agent{Scope: "shop", Name: "b", SystemID: "7"}
	for _, c := range []struct {
		answers  Agent
		stranger string
	}{
		{asked, ""},
		{Agent{}, ""},
		{Agent{Scope: "shop"}, ""},
		{Agent{Scope: "/shop/", Name: "b"}, ""},
		{Agent{Scope: "shop", Name: "c", SystemID: "7"}, "c"},
		{Agent{Scope: "shop", Name: "B"}, "B"},
		{Agent{Scope: "test", Name: "b", SystemID: "7"}, "b of the cluster test"},
		{Agent{Scope: "test"}, "a member of the cluster test"},
		{Agent{Scope: "shop", Name: "b", SystemID: "8"}, "b of another cluster (system 8)"},
	} {
		switch err := Check(asked, c.answers); {
		case c.stranger == "" && err != nil:
			t.Errorf("%+v: %v", c.answers, err)
		case c.stranger != "" && (err == nil || err.Error() != "another agent answers at its address: "+c.stranger):
			t.Errorf("%+v: %v, want %s", c.answers, err, c.stranger)
		}
	}
}
