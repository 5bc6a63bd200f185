package operate

import (
	"context"
	"crypto/tls"
	"fmt"

	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// checkSecret refuses a secret that the members do not have, because no member would accept the
// token. Their certificates show it. If none responds, the secret is assumed to be right.
func (c *Cluster) checkSecret(ctx context.Context, ca *authority.Authority) error {
	keys, err := c.load(ctx)
	if err != nil {
		return err
	}
	pair, err := ca.Client("operate")
	if err != nil {
		return err
	}
	own, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		return fmt.Errorf("load the client certificate: %w", err)
	}
	differs := false
	for _, address := range keys.APIURLs() {
		theirs, _ := doctor.ProbeTrust(ctx, address, own) // zero after an error
		if theirs.Current == ca.Trust().Current {
			return nil
		}
		differs = differs || theirs.Current != ""
	}
	if differs {
		return refuse(Unauthorized, "the members of cluster %s run with another tls.secret", c.name).
			hinted("check for a line break or space around the secret; during a rotation, run tanistctl reexec first")
	}
	return nil
}

// checkReplaceable finds a mistyped name early. The member checks again when a host joins.
func (c *Cluster) checkReplaceable(ctx context.Context, name string) error {
	if name == "" || !c.embedsEtcd() {
		return nil
	}
	health, err := c.file.Etcd.Health(ctx)
	switch isHealthy, isKnown := health[name]; {
	case err != nil:
		return err
	case !isKnown:
		return refuse(UnknownMember, "the embedded etcd has no member %s", name).
			hinted("tanistctl etcd members shows the names; if that member was removed, omit --replace")
	case isHealthy:
		return refuse(WrongState, "%s still responds", name).hinted("only a lost or stopped member can be replaced")
	}
	return nil
}
