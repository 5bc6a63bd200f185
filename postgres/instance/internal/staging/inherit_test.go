package staging

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/sizing"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// A test restore runs beside the member's server, which was sized for the whole host.
func TestPrivateServerStaysSmall(t *testing.T) {
	j := job{parameters: sizing.For(64 << 30), control: &postgres.Control{}}
	j.data = &datadir.Dir{Configured: 17}
	for name := range j.parameters {
		if value, ok := j.inheritedSettings()[name]; ok {
			t.Errorf("it inherits %s = %s", name, value)
		}
	}
}
