package archive

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestOnlyASupersededPartialMayBeSkipped(t *testing.T) {
	const size, segment = 16 << 20, "000000020000000000000005"
	for _, c := range []struct {
		name string
		size int
		end  postgres.Position
		want bool
	}{
		{segment + ".partial", size, postgres.Position{Timeline: 3, LSN: 6 * size}, true},
		{segment + ".partial", size, postgres.Position{Timeline: 5, LSN: 9 * size}, true},
		{segment + ".partial", size, postgres.Position{Timeline: 3, LSN: 6*size - 8}, false},
		{segment + ".partial", size, postgres.Position{Timeline: 2, LSN: 9 * size}, false},
		{segment + ".partial", size, postgres.Position{LSN: 9 * size}, false},
		{segment + ".partial", 1000, postgres.Position{Timeline: 3, LSN: 9 * size}, false},
		{segment, size, postgres.Position{Timeline: 3, LSN: 9 * size}, false},
		{segment + ".00000028.backup", size, postgres.Position{Timeline: 3, LSN: 9 * size}, false},
		{"00000002.history", size, postgres.Position{Timeline: 3, LSN: 9 * size}, false},
	} {
		if got := isSuperseded(c.name, c.size, c.end); got != c.want {
			t.Errorf("%s of %d bytes, with WAL up to %v: %t, want %t", c.name, c.size, c.end, got, c.want)
		}
	}
}
