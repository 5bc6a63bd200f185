package etcd3

import (
	"context"
	"fmt"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// versionChecks tracks the checks of server versions. The endpoint in use at a refresh of the
// member list is checked once.
type versionChecks struct {
	mu      sync.Mutex
	checked map[*endpoint]bool
	warned  bool
}

// checkVersion asks the endpoint in use for its version, and warns, once, of one whose leases may
// end early.
func (b *Backend) checkVersion(ctx context.Context) {
	ep := b.pool.current()
	if ep == nil || !b.versions.claimCheck(ep) {
		return
	}
	getStatus := unaryCall(func(ctx context.Context, conn *singleShotConn) (*clientv3.StatusResponse, error) {
		return conn.maintenance().Status(ctx, ep.name)
	})
	got := tryEndpoint(ctx, b.auth, ep, getStatus)
	if got.err != nil {
		b.pool.logger.Debug("could not read the etcd version", "endpoint", ep.name, "error", got.err)
		b.versions.releaseCheck(ep)
		return
	}
	if version := got.response.Version; revokesWhenDeposed(version) && b.versions.claimWarning() {
		b.pool.logger.Warn("this etcd may expire sessions early when the disk of its leader hangs",
			"endpoint", ep.name, "version", version, "event", "etcd-outdated",
			"hint", "use etcd 3.4.31, 3.5.13 or newer on all its servers (etcd's issue 15247)")
	}
}

func (v *versionChecks) claimCheck(ep *endpoint) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.warned || v.checked[ep] {
		return false
	}
	if v.checked == nil {
		v.checked = map[*endpoint]bool{}
	}
	v.checked[ep] = true
	return true
}

// releaseCheck has a check without a result repeated.
func (v *versionChecks) releaseCheck(ep *endpoint) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.checked, ep)
}

func (v *versionChecks) claimWarning() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	was := v.warned
	v.warned = true
	return !was
}

// revokesWhenDeposed reports whether, in this version of etcd, a leader that was deposed while its
// disk hung may revoke leases that its successor has renewed. Fixed in 3.4.31, 3.5.13 and 3.6
// (https://github.com/etcd-io/etcd/issues/15247). A version that cannot be read is trusted.
func revokesWhenDeposed(version string) bool {
	var major, minor, patch int
	if n, _ := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); n < 3 {
		return false
	}
	switch {
	case major != 3 || minor > 5:
		return false
	case minor == 5:
		return patch < 13
	case minor == 4:
		return patch < 31
	}
	return true
}
