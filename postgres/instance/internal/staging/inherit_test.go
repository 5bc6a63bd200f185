package staging

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/sizing"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

func TestPrivateServerHasRoomForTwoSegments(t *testing.T) {
	for megabytes, want := range map[int]string{16: "80MB 1024MB", 64: "128MB 1024MB", 1024: "2048MB 2048MB"} {
		j := jobIn(t)
		j.parameters, j.control = map[string]string{}, &postgres.Control{WALSegmentSize: megabytes << 20}
		s := (&privateServer{job: j}).settings()
		if got := s["min_wal_size"] + " " + s["max_wal_size"]; got != want {
			t.Errorf("segments of %d MB: got %s, want %s", megabytes, got, want)
		}
	}
}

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
