package dcs

import "context"

// InPod is an optional interface for a Backend whose member runs in a pod of Kubernetes. A pod may
// be replaced by one with the same name and addresses while it still runs, so only its uid tells an
// earlier run of an agent from another agent (safety 1.6).
type InPod interface {
	// PodUID returns the uid of the member's pod. It is empty only for a tool.
	PodUID(ctx context.Context) (string, error)
}

// learnPod asks the backend for this node's pod, until it has answered once.
func (c *Client) learnPod(ctx context.Context) error {
	b, ok := c.backend.(InPod)
	if !ok || c.name == "" || c.pod.Load() != nil {
		return nil
	}
	uid, err := b.PodUID(ctx)
	if err != nil {
		return err
	}
	c.pod.CompareAndSwap(nil, &uid)
	return nil
}

// podUID is empty before the first Load, and outside Kubernetes.
func (c *Client) podUID() string {
	if uid := c.pod.Load(); uid != nil {
		return *uid
	}
	return ""
}

// encodeOwnMember renders this node's member key.
func (c *Client) encodeOwnMember(m MemberData) ([]byte, error) {
	m.TanistPod = c.podUID()
	return encodeMember(m)
}
