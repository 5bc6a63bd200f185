package doctor

import (
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/pg/debian"
)

// staleRegistrations finds the clusters below root under which Debian knows data of another
// version.
func staleRegistrations(member, root, data string) (all []finding.Finding) {
	major := binaries.OfData(data)
	for _, c := range debian.Registered(root, data) {
		if major == 0 || major == c.Major {
			continue
		}
		remedy := "run this on " + member + ": " + c.Unregister()
		if c.HasStarted(data) {
			remedy = "restart its PostgreSQL, for example with tanistctl restart --rolling; the agent then renames " +
				c.File()
		}
		all = append(all, finding.Newf(finding.StaleRegistration, member,
			"%s has data of PostgreSQL %d, which Debian lists as the cluster %s: pg_dropcluster or a purge of "+
				"postgresql-%d would delete them (hint: %s)", member, major, c, c.Major, remedy))
	}
	return all
}
