package bridge

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// podStatus is the annotation of a pod that has its member key.
const podStatus = "status"

const (
	podTimeout = 10 * time.Second // of one round of writes
	podPause   = time.Second      // after one that has failed
	// positionInterval is how often a pod's status gets new positions while only tools read them.
	positionInterval = time.Minute
)

// checkPods makes maintainPods compare the pods with the record.
func (b *Bridge) checkPods() {
	select {
	case b.podsOutdated <- struct{}{}:
	default:
	}
}

// maintainPods keeps labels and status up to date. They grant nothing, so no renewal waits.
func (b *Bridge) maintainPods(ctx context.Context) {
	for {
		select {
		case <-b.podsOutdated:
		case <-ctx.Done():
			return
		}
		round, cancel := context.WithTimeout(ctx, podTimeout)
		err := errors.Join(b.refreshAddress(round), b.updateOwnPod(round), b.cleanOtherPods(round))
		cancel()
		if b.warn("cannot update the labels and status of pods", err); err == nil {
			continue
		}
		select {
		case <-time.After(podPause):
			b.checkPods()
		case <-ctx.Done():
		}
	}
}

// holdsGate reports whether this member has both locks. After its record was deleted it has only
// the gate, and still serves clients (safety 2.7).
func (b *Bridge) holdsGate(s state) bool {
	m := markerOf(s.gate)
	return b.record.Opened(m.Session) && (b.leads(s) || m.Record != s.record.UID) ||
		b.leads(s) && m.Leader == b.Pod // in the middle of a takeover
}

func (b *Bridge) updateOwnPod(ctx context.Context) error {
	if err := b.podLock.acquire(ctx); err != nil {
		return err
	}
	defer b.podLock.release()
	s := b.cachedState()
	member := b.ownMember(s)
	if !b.record.Opened(member.Session) {
		return nil // an earlier run's server may still be the primary
	}
	self, err := b.ownPod(ctx)
	if err != nil {
		return err
	}
	pods := b.cachedPods()
	pod := cmp.Or(pods[b.Pod], self)
	var data dcs.MemberData
	_ = json.Unmarshal(member.Value, &data) // an invalid key has no role
	labels, old := b.Roles.labels(data, b.holdsGate(s)), []byte(pod.Annotations()[podStatus])
	positionsAreDue := time.Since(b.statusWritten) >= positionInterval ||
		slices.ContainsFunc(slices.Collect(maps.Values(pods)), runsPatroni)
	if !labels.Alter(pod.Metadata.Labels) &&
		(bytes.Equal(old, member.Value) || !positionsAreDue && differOnlyInPositions(old, member.Value)) {
		return nil
	}
	err = b.putPod(ctx, b.Pod, api.MergeMetadata{UID: self.UID(), Labels: labels}, string(member.Value))
	if err == nil {
		b.statusWritten = time.Now()
	}
	return err
}

func differOnlyInPositions(x, y []byte) bool {
	rest := func(value []byte) []byte {
		var m dcs.MemberData
		if json.Unmarshal(value, &m) != nil {
			return value
		}
		m.XLogLocation, m.ReceiveLSN, m.ReplayLSN = 0, 0, 0
		value, _ = json.Marshal(m) // it came from JSON
		return value
	}
	return bytes.Equal(rest(x), rest(y))
}

func (b *Bridge) clearOwnPod(ctx context.Context) error {
	if err := b.podLock.acquire(ctx); err != nil {
		return err
	}
	defer b.podLock.release()
	self, err := b.ownPod(ctx)
	if err != nil {
		return err
	}
	return b.putPod(ctx, b.Pod, api.MergeMetadata{UID: self.UID(), Labels: b.Roles.none()}, "")
}

// cleanOtherPods makes the leader remove what dead members have left: Services would send clients
// to them, and Patroni would count them as members.
func (b *Bridge) cleanOtherPods(ctx context.Context) error {
	pods := b.cachedPods()
	if len(b.leftovers(b.cachedState(), pods)) == 0 {
		return nil
	}
	// Members write the record before their pod, and the pods were read before this list. So a
	// member that has come back is in the record, or its pod has another version.
	s, _, err := b.list(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for name, status := range b.leftovers(s, pods) {
		changes := api.MergeMetadata{ResourceVersion: pods[name].Metadata.ResourceVersion, Labels: b.Roles.none()}
		if err := b.putPod(ctx, name, changes, status); api.IsConflict(err) || api.IsNotFound(err) {
			_, _, err = b.listPods(ctx) // which starts another round
			return errors.Join(append(errs, err)...)
		} else if err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// leftovers returns the pods whose labels the leader removes, each with the status that it keeps.
func (b *Bridge) leftovers(s state, pods map[string]*api.Object) map[string]string {
	if !b.leads(s) || !b.holdsGate(s) {
		return nil
	}
	found := map[string]string{}
	for name, pod := range pods {
		status := pod.Annotations()[podStatus]
		switch _, isAlive := b.key(s, keyMembers+name); {
		case name == b.Pod:
		case status != "" && !isAlive && !runsPatroni(pod):
			found[name] = ""
		case runsPatroni(pod) && saysPrimary(pod):
			// Its member would never expire, and each election would wait for that primary. A
			// Patroni that lives writes its status again.
			found[name] = ""
		case b.Roles.showLeader(pod.Metadata.Labels):
			found[name] = status
		}
	}
	return found
}

func (b *Bridge) putPod(ctx context.Context, name string, m api.MergeMetadata, status string) error {
	m.Annotations = api.Changes{}
	m.Annotations.Set(podStatus, status)
	pod, err := b.API.Merge(ctx, api.Pods, name, api.Merge{Metadata: m})
	if err != nil {
		return err
	}
	b.mu.Lock()
	if pod.UID() == b.self.UID() && pod.Version() > b.self.Version() { // it saves refreshAddress a request
		b.self = pod
	}
	b.mu.Unlock()
	b.observe(api.Event{Resource: api.Pods, Object: pod})
	return nil
}

// refreshAddress reads our pod again when somebody else has changed it: lists and watches have no
// status. After a reboot of its node a pod keeps its uid and gets another address, which the
// kubelet reports after our start. The next renewal puts it into the Endpoints.
func (b *Bridge) refreshAddress(ctx context.Context) error {
	b.mu.Lock()
	self, seen := b.self, b.pods.byName[b.Pod]
	b.mu.Unlock()
	if b.Resource != api.Endpoints || b.PodIP != "" || seen.UID() != self.UID() || seen.Version() <= self.Version() {
		return nil
	}
	_, err := b.fetchOwnPod(ctx)
	return err
}

// PodUID returns the uid that the member's pod had when it was first read.
func (b *Bridge) PodUID(ctx context.Context) (string, error) {
	ctx, end, err := b.life.Begin(ctx, "get the pod")
	if err != nil {
		return "", err
	}
	defer end()
	self, err := b.ownPod(ctx)
	return self.UID(), err
}

func (b *Bridge) ownPod(ctx context.Context) (*api.Object, error) {
	b.mu.Lock()
	self := b.self
	b.mu.Unlock()
	if self != nil {
		return self, nil
	}
	return b.fetchOwnPod(ctx)
}

func (b *Bridge) fetchOwnPod(ctx context.Context) (*api.Object, error) {
	fail := func(cause error, hint string) (*api.Object, error) {
		return nil, api.Failure("get pods/"+b.Pod, dcs.ErrUnavailable, cause, hint)
	}
	pod, err := b.API.Get(ctx, api.Pods, b.Pod)
	switch {
	case err != nil:
		return nil, err
	case pod == nil:
		return fail(fmt.Errorf("namespace %s has no such pod", b.API.Namespace),
			"a member's name must be that of its pod; check name and kubernetes.namespace")
	case !b.Labels.Match(pod):
		return fail(fmt.Errorf("it lacks one of the labels %s", b.Labels.Selector()),
			"give the pods kubernetes.labels and the scope label")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.self != nil && b.self.UID() != pod.UID() {
		return fail(errors.New("the pod of this agent was deleted, and another one has its name"), "")
	}
	if pod.Version() > b.self.Version() {
		b.self = pod
		b.checkPods() // a change since this read may have been seen already
	}
	return pod, nil
}

// ownAddress is this member in the leader's Endpoints.
func (b *Bridge) ownAddress(ctx context.Context) (api.Address, error) {
	pod, err := b.ownPod(ctx)
	if err == nil && b.PodIP == "" && pod.Status.PodIP == "" { // the kubelet may report it after our start
		pod, err = b.fetchOwnPod(ctx)
	}
	if err != nil {
		return api.Address{}, err
	}
	ip := cmp.Or(b.PodIP, pod.Status.PodIP)
	if ip == "" {
		return api.Address{}, errors.New("the pod reports no address; set kubernetes.pod_ip")
	}
	return api.Address{IP: ip, Hostname: pod.Spec.Hostname, NodeName: pod.Spec.NodeName, TargetRef: api.Reference{
		Kind: api.Pods.Kind(), Namespace: b.API.Namespace, Name: b.Pod, UID: pod.UID(),
		ResourceVersion: pod.Metadata.ResourceVersion,
	}}, nil
}
