//go:build linux

package setups

import (
	"github.com/tanist-ha/tanist/internal/testing/launcher"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// kubernetesTraits are Kubernetes as the store, on each kind of objects.
func kubernetesTraits() (all []Trait) {
	for _, kind := range testcluster.KubernetesKinds {
		t := storeTrait(kind)
		t.needs = func(Machine) error {
			_, err := launcher.FindAPIServer()
			return err
		}
		const tooOld = "that release cannot use Kubernetes"
		t.excludes = map[string]string{
			"long-names": "a member has the name of its pod", "from-0.1.0": tooOld, "from-0.2.0": tooOld,
		}
		all = append(all, t)
	}
	return all
}
