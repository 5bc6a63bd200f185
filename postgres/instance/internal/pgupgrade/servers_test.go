package pgupgrade

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/sizing"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// A rehearsal runs beside the member's server, which was sized for the whole host.
func TestPrivateServerStaysSmall(t *testing.T) {
	j, s := job{Upgrader: &Upgrader{}}, postgres.Settings{Parameters: sizing.For(64 << 30)}
	j.Conf = conf.New(conf.Config{Data: &datadir.Dir{Configured: 17}}, s)
	if got := j.isolation(18, "")[sizing.SharedBuffers]; got != "128MB" {
		t.Errorf("shared_buffers is %q", got)
	}
}
