package pgupgrade

import (
	"cmp"
	"strconv"
)

// Each subscription needs a replication origin. PostgreSQL 18 has taken their limit out of
// max_replication_slots, and does not start with too many. Older versions reject the new parameter,
// so the member's files do not have it yet, even if the operator has set it.
const (
	maxOrigins        = "max_active_replication_origins"
	defaultMaxOrigins = "10"
)

// gainsMaxOrigins reports whether the upgrade introduces that parameter, and its configured value.
func (j *job) gainsMaxOrigins() (value string, ok bool) {
	s, _ := j.Conf.Current()
	return cmp.Or(s.Parameters[maxOrigins], defaultMaxOrigins), j.from < 18 && j.Major >= 18
}

func (c *check) checkOrigins() {
	value, isNew := c.gainsMaxOrigins()
	if limit, _ := strconv.Atoi(value); isNew && limit < c.facts.Origins {
		c.refuse("run tanistctl edit-config -p "+maxOrigins+"="+strconv.Itoa(max(c.facts.MaxSlots, c.facts.Origins))+
			"; the old version ignores it, with a warning",
			"the subscriptions have %d replication origins, and PostgreSQL %d would allow %s",
			c.facts.Origins, c.Major, value)
	}
}
