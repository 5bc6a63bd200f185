package instance

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

func TestMissingLocaleIsObserved(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	b.awaitStreaming()
	a.sql("CREATE DATABASE shop")
	a.sql("UPDATE pg_database SET datctype = 'xx_XX' WHERE datname = 'shop'")
	o := b.eventually("a problem", func(o postgres.Observation) bool { return len(o.Ails) > 0 })
	if got := o.Ails[0]; got.Kind != postgres.LocaleMissing || !strings.Contains(got.Cause, "xx_XX") {
		t.Errorf("got %v", o.Ails)
	}
	a.sql("UPDATE pg_database SET datctype = 'C.UTF-8' WHERE datname = 'shop'")
	b.eventually("no problem", func(o postgres.Observation) bool { return len(o.Ails) == 0 })
}

func TestDisksOfAStandbyAreProbedAgain(t *testing.T) {
	b := standbyOf(t, newPrimary(t, testConfig(t, needServer(t), "a")), "b")
	b.awaitStreaming()
	asked := time.Now()
	b.eventually("a new probe", func(o postgres.Observation) bool {
		return o.DiskProbeAge > 0 && o.DiskProbeAge < time.Since(asked)
	})
}
