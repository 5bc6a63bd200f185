//go:build linux

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// kubeCluster is a cluster on Kubernetes, whose objects the test reads as kubectl would.
type kubeCluster struct {
	*cluster
	ns *kubetest.Namespace
}

// startKubeCluster starts a cluster, and with Endpoints also the controller manager and a Service
// for the leader.
func startKubeCluster(t *testing.T, o testcluster.Options) *kubeCluster {
	t.Helper()
	c := &kubeCluster{cluster: newCluster(t, o)}
	c.ns = c.Kubernetes.Namespace
	if c.Kind == testcluster.EndpointsStore {
		c.mustDo(c.Kubernetes.StartControllers)
		c.must(c.ns.Admin.Do(t.Context(), http.MethodPost, c.ns.Path(kubetest.Services, ""), kubetest.Object{
			"metadata": kubetest.Object{"name": c.Scope},
			"spec":     kubetest.Object{"ports": []kubetest.Object{{"name": "postgresql", "port": 5432}}},
		}, nil))
	}
	c.must(c.StartAll())
	c.awaitHealthy()
	return c
}

// step runs a subtest on the cluster, and ends the test if it fails.
func (c *kubeCluster) step(t *testing.T, name string, f func(*kubeCluster)) {
	if !t.Run(name, func(t *testing.T) { f(&kubeCluster{&cluster{c.Cluster, t}, c.ns}) }) {
		t.FailNow()
	}
}

func (c *kubeCluster) await(what string, check func() error) {
	c.t.Helper()
	eventually(c.t, what, func() (bool, string) {
		err := check()
		return err == nil, errText(err)
	})
}

// awaitLayout waits until objects, pods and routing are as Patroni has them, with this leader.
func (c *kubeCluster) awaitLayout(leader *testcluster.Node) {
	c.t.Helper()
	const moment = `\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{6})?\+00:00`
	names := c.Kubernetes.Objects()
	c.await("Patroni's layout", func() error {
		errs := []error{
			c.checkAnnotations(names[0], map[string]string{
				"leader": leader.Name, "ttl": `\d+`, "acquireTime": moment, "renewTime": moment,
				"transitions": `\d+`, "optime": `\d+`,
			}),
			c.checkAnnotations(names[1], map[string]string{"initialize": `\d{19}`, "config": `\{.*"loop_wait":.*\}`}),
			c.checkRouting(leader),
		}
		for _, n := range c.Nodes {
			if n.Running() {
				errs = append(errs, c.checkPod(n, map[bool]string{true: "primary", false: "replica"}[n == leader]))
			}
		}
		return errors.Join(errs...)
	})
}

// checkAnnotations compares an object's annotations with patterns.
func (c *kubeCluster) checkAnnotations(name string, patterns map[string]string) error {
	object, err := c.ns.Meta(c.t.Context(), c.ns.Objects, name)
	if err != nil {
		return err
	}
	if want := map[string]string{"application": "tanist", "cluster-name": c.Scope}; !maps.Equal(object.Labels, want) {
		return fmt.Errorf("%s has the labels %v, want %v", name, object.Labels, want)
	}
	for key, pattern := range patterns {
		if got := object.Annotations[key]; !regexp.MustCompile("^(" + pattern + ")$").MatchString(got) {
			return fmt.Errorf("%s: %s is %q, want %s", name, key, got, pattern)
		}
	}
	return nil
}

func (c *kubeCluster) checkPod(n *testcluster.Node, role string) error {
	pod, err := c.ns.Meta(c.t.Context(), kubetest.Pods, n.Name)
	if err != nil {
		return err
	}
	status := pod.Annotations["status"]
	// Crunchy's operator searches the text.
	for _, text := range []string{`"role":"` + role + `"`, `"state":"running"`, n.PGAddress(), n.RESTAddress()} {
		if !strings.Contains(status, text) || !json.Valid([]byte(status)) || pod.Labels["role"] != role {
			return fmt.Errorf("%s has the labels %v and the status %s; want %s, %s",
				n.Name, pod.Labels, status, role, text)
		}
	}
	return nil
}

// checkRouting checks that the leader's EndpointSlice, which kube-proxy reads, names only its pod.
func (c *kubeCluster) checkRouting(leader *testcluster.Node) error {
	if c.Kind != testcluster.EndpointsStore {
		return nil
	}
	var list struct {
		Items []struct {
			Ports     []struct{ Name string }
			Endpoints []struct {
				Addresses          []string
				Hostname, NodeName string
				TargetRef          struct{ Name, UID string }
			}
		}
	}
	path := "/apis/discovery.k8s.io/v1/namespaces/" + c.ns.Name +
		"/endpointslices?labelSelector=kubernetes.io/service-name=" + c.Scope
	if err := c.ns.Admin.Do(c.t.Context(), http.MethodGet, path, nil, &list); err != nil {
		return err
	}
	pod := c.Kubernetes.Pod(leader)
	want := fmt.Sprintf("[{[{postgresql}] [{[%s] %s %s {%[2]s %[4]s}}]}]", pod.IP, pod.Name, pod.Node, pod.UID)
	if got := fmt.Sprint(list.Items); got != want {
		return fmt.Errorf("the slices are %s, want %s", got, want)
	}
	return nil
}

// awaitOnlyPrimaryLabel waits until a Service that selects by the role finds only the leader.
func (c *kubeCluster) awaitOnlyPrimaryLabel(leader *testcluster.Node) {
	c.t.Helper()
	c.await("only "+leader.Name+" has the leader's label", func() error {
		var list struct {
			Items []struct{ Metadata kubetest.Meta }
		}
		err := c.ns.Admin.Do(c.t.Context(), http.MethodGet, c.ns.Path(kubetest.Pods, "")+"?labelSelector=role=primary",
			nil, &list)
		var names []string
		for _, pod := range list.Items {
			names = append(names, pod.Metadata.Name)
		}
		if err == nil && !slices.Equal(names, []string{leader.Name}) {
			return fmt.Errorf("%v have it", names)
		}
		return err
	})
}

// checkTool runs list, edit-config and switchover with the tool at this path, which has a
// kubeconfig. Then it edits the annotation config, as operators of Kubernetes do.
func (c *kubeCluster) checkTool(tool, workMem string) {
	c.t.Helper()
	leader := c.awaitHealthy()
	next := c.standby(leader)
	ctl := func(args ...string) string {
		ctx, cancel := c.ctx()
		defer cancel()
		out, code, err := c.Run(ctx, append([]string{tool, "-c", leader.ConfigFile}, args...)...)
		if err != nil || code != 0 {
			c.t.Fatalf("%v: exit %d, %v\n%s", args, code, err, out)
		}
		return out
	}
	c.await("list shows all members", func() error {
		if out := ctl("list"); strings.Count(out, " streaming ") != 2 || !strings.Contains(out, "Leader") {
			return errors.New(out)
		}
		return nil
	})
	ctl("edit-config", "--force", "-p", "work_mem="+workMem)
	c.awaitQuery(next, workMem, "show work_mem")
	if out := ctl("switchover", "--force", "--leader", leader.Name, "--candidate", next.Name); !strings.Contains(
		out, "Successfully switched over") {
		c.t.Fatal(out)
	}
	c.awaitHealthy()
	c.awaitLayout(next)

	name := c.Kubernetes.Objects()[1]
	object, err := c.ns.Meta(c.t.Context(), c.ns.Objects, name)
	c.must(err)
	edited := strings.Replace(object.Annotations["config"], workMem, "1"+workMem, 1)
	c.must(c.ns.Admin.Do(c.t.Context(), http.MethodPatch, c.ns.Path(c.ns.Objects, name),
		kubetest.Object{"metadata": kubetest.Object{"annotations": kubetest.Object{"config": edited}}}, nil))
	for _, n := range c.Nodes {
		c.awaitQuery(n, "1"+workMem, "show work_mem")
	}
	c.await("the history has the switchover", func() error {
		return c.checkAnnotations(name, map[string]string{"history": `\[\[1,.*"` + next.Name + `"\]\]`})
	})
}

// checkRemove stops the cluster, and removes it with the tool at this path.
func (c *kubeCluster) checkRemove(tool string) {
	c.t.Helper()
	leader := c.awaitHealthy()
	for _, n := range c.Nodes {
		if n != leader {
			c.mustDo(n.Stop)
		}
	}
	c.mustDo(leader.Stop)
	c.run("sh", "-c", `printf '%s\nYes I am aware\n' "$3" | "$1" -c "$2" remove "$3"`,
		"sh", tool, leader.ConfigFile, c.Scope)
	for _, name := range c.Kubernetes.Objects() {
		if _, err := c.ns.Meta(c.t.Context(), c.ns.Objects, name); kubetest.Status(err) != http.StatusNotFound {
			c.t.Errorf("%s is left: %v", name, err)
		}
	}
}
