package pgupgrade

import (
	"github.com/tanist-ha/tanist/internal/pg/debian"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
)

// noteDebian says what becomes of a cluster that Debian's tools know by its old version.
func (c *check) noteDebian() {
	own, hasOwn := c.Conf.DebianCluster()
	for _, d := range debian.Registered(debian.Root(), c.Data.Path) {
		switch {
		case d.Major == c.Major:
		case hasOwn && d == own:
			c.note("The upgrade renames %s to %s, so that a purge of postgresql-%d cannot delete the data. "+
				"pg_lsclusters then omits the cluster, and psql and pg_dump no longer default to its port.",
				d.File(), c.Conf.BaseName+conf.UnregisteredSuffix, d.Major)
		default:
			c.note("Debian takes the data of %s for the cluster %s, so pg_dropcluster or a purge of postgresql-%d "+
				"would DELETE them. After the upgrade, run this on %[1]s: %[4]s", c.Roles.Name, d, d.Major,
				d.Unregister())
		}
	}
}
