package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

// TestPods runs the pods of contrib/kubernetes under runc, on the image of TestContainer. Each has
// the environment, the mounts and the service account that a kubelet would give it.
//
//evidence:kubernetes may-skip
func TestPods(t *testing.T) {
	dir := distDir(t)
	kubetest.Require(t)
	hosts := newHosts(t, "postgres-0", "postgres-1", "postgres-2")
	const apiAddress = "10.0.0.254"
	shell(t, `ip link set lo up; ip address add "$1/24" dev "$2"`, apiAddress, hosts[0].bridge)
	server := kubetest.StartAt(t, apiAddress)
	d := deploy(t, server)
	for _, h := range hosts {
		h.followDockerfile(find(t, dir, nativeTar))
		h.followTemplate(d, server)
		h.start()
	}
	first := awaitCluster(t, hosts...)
	addRow(first, 1, hosts...)
	d.awaitRoles(first, hosts)
	container := d.template.Spec.Containers[0]
	for _, h := range hosts {
		for _, path := range []string{container.ReadinessProbe.HTTPGet.Path, container.LivenessProbe.HTTPGet.Path} {
			eventually(t, h.name+" passes "+path, func() error { return probe(t, h, path) })
		}
	}

	if err := first.signal("SIGTERM"); err != nil {
		t.Fatalf("after SIGTERM: %v", err)
	}
	wantIn(t, first.log(), "database system is shut down", "shut down cleanly")
	rest := without(hosts, first)
	second := awaitCluster(t, rest...)
	addRow(second, 2, rest...)
	must(t, d.Delete(t.Context(), kubetest.Pods, first.name))
	first.mountAccount(d, server, d.createPod(first.name, first.address))
	first.start()
	awaitCluster(t, hosts...)
	d.awaitRoles(second, hosts)

	second.run("tanistctl switchover --force --candidate " + first.name)
	d.awaitRoles(first, hosts)
	addRow(awaitCluster(t, hosts...), 3, hosts...)

	d.checkReadyThroughFailover(first, without(hosts, first))
}

// checkReadyThroughFailover kills the leader's container. The standbys have to stay in their
// Service until one of them leads, and the other streams from it.
func (d *deployment) checkReadyThroughFailover(leader *host, standbys []*host) {
	ctx, cancel := context.WithCancel(d.t.Context())
	var probers sync.WaitGroup
	defer probers.Wait()
	defer cancel()
	for _, h := range standbys {
		probers.Go(func() { d.probeReadiness(ctx, h) })
	}
	_ = leader.signal("SIGKILL") // its exit status is that signal
	addRow(awaitCluster(d.t, standbys...), 4, standbys...)
}

// probeReadiness judges a pod as a kubelet would, until ctx ends.
func (d *deployment) probeReadiness(ctx context.Context, h *host) {
	p := d.template.Spec.Containers[0].ReadinessProbe
	var probes, failed, inARow int
	for ticks := time.Tick(time.Duration(p.PeriodSeconds) * time.Second); ctx.Err() == nil; <-ticks {
		probes++
		err := probe(d.t, h, p.HTTPGet.Path)
		if err == nil {
			inARow = 0
			continue
		}
		failed++
		if inARow++; inARow == p.FailureThreshold {
			d.t.Errorf("%s is not ready after %d probes of %s: %v", h.name, probes, p.HTTPGet.Path, err)
		}
	}
	d.t.Logf("%s has failed %d of %d probes", h.name, failed, probes)
}

const accountPath = "/var/run/secrets/kubernetes.io/serviceaccount"

// followTemplate creates the host's pod, and prepares its container.
func (h *host) followTemplate(d *deployment, server *kubetest.Server) {
	p, spec := &h.process, d.template.Spec
	pod := d.createPod(h.name, h.address)
	ip, port, err := net.SplitHostPort(server.Address)
	must(h.t, err)
	p.env = slices.Concat(p.env, d.environment(pod),
		[]string{"KUBERNETES_SERVICE_HOST=" + ip, "KUBERNETES_SERVICE_PORT=" + port})
	p.uid, p.gid = spec.SecurityContext.RunAsUser, spec.SecurityContext.RunAsGroup
	p.readOnly = spec.Containers[0].SecurityContext.ReadOnlyRootFilesystem
	// A new volume belongs to root, and to the pod's fsGroup.
	shell(h.t, `install -d -g 999 -m 2775 "$1/data"; install -d -m 1777 "$1/shared-memory"
		install -D -m 644 ../contrib/kubernetes/patroni.yml "$1/file/patroni.yml"; mkdir "$1/account"`, h.dir)
	for _, m := range spec.Containers[0].VolumeMounts {
		p.mounts = append(p.mounts, mount{m.MountPath, "bind", h.dir + "/" + m.Name, []string{"bind"}})
	}
	p.mounts = append(p.mounts, mount{accountPath, "bind", h.dir + "/account", []string{"bind", "ro"}})
	h.mountAccount(d, server, pod)
}

func (h *host) mountAccount(d *deployment, server *kubetest.Server, pod *kubetest.Pod) {
	token, err := d.TokenOf(h.t.Context(), "postgres", kubetest.Bound{Kind: "Pod", Name: pod.Name, UID: pod.UID})
	must(h.t, err)
	must(h.t, os.WriteFile(h.dir+"/account/token", []byte(token), 0o644))
	must(h.t, os.WriteFile(h.dir+"/account/ca.crt", []byte(readFile(h.t, server.Plane.CA)), 0o644))
}

func (d *deployment) awaitRoles(leader *host, hosts []*host) {
	for _, h := range hosts {
		want := map[bool]string{true: "primary", false: "replica"}[h == leader]
		eventually(d.t, h.name+" has the label "+want, func() error {
			pod, err := d.Meta(d.t.Context(), kubetest.Pods, h.name)
			if err == nil && pod.Labels["role"] != want {
				return fmt.Errorf("its labels are %v", pod.Labels)
			}
			return err
		})
	}
}

func probe(t *testing.T, h *host, path string) error {
	api := kubetest.Client{URL: "http://" + h.address + ":8008", HTTP: &http.Client{Transport: &http.Transport{}}}
	defer api.HTTP.CloseIdleConnections()
	return api.Do(t.Context(), http.MethodGet, path, nil, nil)
}
