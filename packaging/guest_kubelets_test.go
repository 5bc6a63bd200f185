package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
	"github.com/tanist-ha/tanist/internal/testing/launcher"
)

// kubelets is Kubernetes with three guests as its nodes. The control plane runs outside of them.
type kubelets struct {
	t        *testing.T
	server   *kubetest.Server
	nodes    []*guest
	checkout string // in which the operator types commands
}

const localStorage = `
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: NODE}
spec:
  storageClassName: local
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /volume}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [NODE]}]}]
`

func startKubelets(t *testing.T) *kubelets {
	disk := diskWithImages(t)
	hosts := newGuestHosts(t, "node1", "node2", "node3")
	k := &kubelets{t: t, server: kubetest.StartForNodes(t, bridgeAddress), checkout: t.TempDir()}
	plane := k.server.Plane
	kubeconfig := plane.Kubeconfig(k.server.Address, manifestsNamespace, plane.AdminToken, "")
	must(t, os.WriteFile(k.checkout+"/kubeconfig", []byte(kubeconfig), 0o600))
	shell(t, `cp -r ../contrib "$1"`, k.checkout)
	for _, h := range hosts {
		k.nodes = append(k.nodes, newGuest(h, disk))
	}
	for _, g := range k.nodes {
		shell(t, `ip route add "$1" via "$2"`, g.podNetwork(), g.address)
		g.routes = []string{launcher.ServiceNetwork + " dev eth0"}
		for _, other := range k.nodes {
			if other != g {
				g.routes = append(g.routes, other.podNetwork()+" via "+other.address)
			}
		}
		g.write("/srv/kubeconfig", strings.Replace(kubeconfig, plane.CA, filepath.Base(plane.CA), 1))
		shell(t, `cp "$1"/{kubelet,kube-proxy} "$2" "$3/srv"`, filepath.Dir(kubetest.Require(t)), plane.CA, g.root)
		g.powerOn()
		k.run("kubectl apply -f - <<END" + strings.ReplaceAll(localStorage, "NODE", g.name) + "END")
	}
	k.joinNodes()
	t.Cleanup(k.keepLogs)
	return k
}

func (k *kubelets) joinNodes() {
	results := make(chan error, len(k.nodes))
	for _, g := range k.nodes {
		g.awaitBoot()
		go func() {
			_, err := output(g.command("./join-kubernetes " + g.podNetwork()))
			results <- err
		}()
	}
	for range k.nodes {
		must(k.t, <-results)
	}
	k.await("the nodes are ready", "kubectl wait --for=condition=Ready node/node{1,2,3}")
}

func (g *guest) podNetwork() string { return "198.18." + g.number() + ".0/24" }

func (k *kubelets) command(script string) *exec.Cmd {
	// The guide has a loop that can wait forever.
	cmd := exec.Command("timeout", fmt.Sprint(2*patience().Seconds()), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir = k.checkout
	cmd.Env = []string{
		"PATH=" + filepath.Dir(kubetest.Require(k.t)) + ":" + os.Getenv("PATH"),
		"HOME=" + k.checkout, "KUBECONFIG=kubeconfig",
	}
	return cmd
}

func (k *kubelets) run(script string) string {
	k.t.Helper()
	return mustRun(k.t, k.command(script))
}

func (k *kubelets) await(what, script string) {
	k.t.Helper()
	eventually(k.t, what, func() error {
		_, err := output(k.command(script))
		return err
	})
}

// keepLogs saves the logs of the pods, which a kubelet removes with them.
func (k *kubelets) keepLogs() {
	for _, g := range k.nodes {
		if g.isOn() {
			g.keep("pods", `find /var/log/pods -type f -exec cat {} \; -exec truncate --size 0 {} \;`)
		}
	}
	if k.t.Failed() {
		out, _ := k.command("kubectl get pods -o wide -L role; kubectl events | tail -n 40").CombinedOutput()
		k.t.Logf("%s", out) // or the error
	}
}

type runningPod struct {
	Metadata struct {
		Name, DeletionTimestamp string
		Labels                  struct{ Role string }
	}
	Spec   struct{ NodeName string }
	Status struct{ Conditions []podCondition }
}

type podCondition struct{ Type, Status string }

func (p runningPod) isReady() bool {
	return p.Metadata.DeletionTimestamp == "" && slices.Contains(p.Status.Conditions, podCondition{"Ready", "True"})
}

// awaitPods waits for three ready pods, and returns them with the primary's first.
func (k *kubelets) awaitPods() []runningPod {
	k.t.Helper()
	var pods []runningPod
	eventually(k.t, "a primary and two replicas are ready", func() error {
		var list struct{ Items []runningPod }
		path := "/api/v1/namespaces/" + manifestsNamespace + "/pods"
		if err := k.server.Admin.Do(k.t.Context(), http.MethodGet, path, nil, &list); err != nil {
			return err
		}
		pods = list.Items
		slices.SortStableFunc(pods, func(a, b runningPod) int {
			return strings.Compare(a.Metadata.Labels.Role, b.Metadata.Labels.Role)
		})
		var ready []string
		for _, p := range pods {
			if p.isReady() {
				ready = append(ready, p.Metadata.Labels.Role)
			}
		}
		if !slices.Equal(ready, []string{"primary", "replica", "replica"}) {
			return fmt.Errorf("the pods are %+v", pods)
		}
		return nil
	})
	return pods
}

func (k *kubelets) nodeOf(p runningPod) *guest {
	return k.nodes[slices.IndexFunc(k.nodes, func(g *guest) bool { return g.name == p.Spec.NodeName })]
}

// routeThrough lets the test reach the Services through the kube-proxy of a node.
func (k *kubelets) routeThrough(g *guest) {
	shell(k.t, `ip route replace "$1" via "$2"`, launcher.ServiceNetwork, g.address)
}
