package operate

import (
	"context"

	"github.com/tanist-ha/tanist/internal/doctor"
)

// CheckMember tests what a new member needs only after a change of leader: the logins between it
// and the other members, its access to the WAL archive, and the locales of the databases. It
// changes nothing. Unlike [Cluster.Doctor], it waits up to half a minute for a slow archive. The
// result has only a status, findings and checks.
func (c *Cluster) CheckMember(ctx context.Context, name string) (Diagnosis, error) {
	keys, _, err := c.loadMembers(ctx, []string{name})
	if err != nil {
		return Diagnosis{}, err
	}
	d := doctor.ExamineMember(ctx, c.get, keys, name)
	if err := ctx.Err(); err != nil {
		return Diagnosis{}, err
	}
	return diagnosisOf(d), nil
}
