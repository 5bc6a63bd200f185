package replica

import "testing"

func TestMappedTablespace(t *testing.T) {
	options := []string{"--max-rate=1M", "--tablespace-mapping=/old/=/new", `--tablespace-mapping=/o\=d=/n\=w`}
	for _, c := range [][2]string{{"/old", "/new"}, {"/o=d", "/n=w"}, {"/else", "/else"}} {
		if got := mappedTablespace(options, c[0]); got != c[1] {
			t.Errorf("%s is mapped to %s, want %s", c[0], got, c[1])
		}
	}
}
