package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// podCluster is the cluster of the guide to Kubernetes.
type podCluster struct {
	*kubelets
	ledger           *ledger
	replicas         *pgconn.Config // their Service
	primary, standby runningPod     // at the beginning of a step
	isSynchronous    bool
}

// TestGuestKubernetes follows the guide under three kubelets, and then breaks pods and nodes.
func TestGuestKubernetes(t *testing.T) {
	c := &podCluster{kubelets: startKubelets(t)}
	c.create()
	for _, s := range []step{
		{"the update of the pods", 1, c.update},
		{"a drained node", 1, c.drain},
		{"a load beyond the CPU limit", 0, c.overload},
		{"an outage of the API server", 0, c.loseAPIServer},
		// The leader may hand over before it stops. If it does not, this admits one lost lease.
		{"the deletion of all pods", 2, func() { c.run("kubectl delete pods --all") }},
		{"the change to synchronous mode", 0, c.makeSynchronous},
		{"an OOM kill", 1, c.exhaustMemory},
		{"a deletion by force", 1, func() { c.run("kubectl delete pod --force --grace-period=0 -l role=primary") }},
		{"a power cut", 1, c.cutPower},
	} {
		c.choosePods()
		c.ledger.play(s, c.settle)
		c.keepLogs()
	}
}

// guideScripts returns the blocks of commands below a heading of the guide.
func guideScripts(t *testing.T, heading string) (scripts []string) {
	section := sectionOf(t, "docs/kubernetes.md", heading)
	for _, block := range regexp.MustCompile(`(\n    .*)+`).FindAllString(section, -1) {
		scripts = append(scripts, strings.ReplaceAll(block, "\n    ", "\n"))
	}
	return scripts
}

func (c *podCluster) create() {
	scripts := guideScripts(c.t, "Create a cluster")
	c.run(scripts[0])
	c.choosePods()
	const addressOf = "kubectl get service -o 'jsonpath={.spec.clusterIP}' "
	c.ledger = newLedger(c.t, "host="+c.run(addressOf+"postgres"),
		c.run("kubectl get secret postgres-passwords -o 'jsonpath={.data.superuser}' | base64 -d"))
	c.replicas = c.ledger.primary.Copy()
	c.replicas.Host = c.run(addressOf + "postgres-replicas")
	c.replicas.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsStandby
	c.settle()
	wantIn(c.t, c.run(scripts[1]), "Leader", "streaming")
	c.keepLogs()
}

func (c *podCluster) choosePods() {
	pods := c.awaitPods()
	c.primary, c.standby = pods[0], pods[1]
	c.routeThrough(c.nodeOf(c.standby))
}

func (c *podCluster) settle() {
	c.awaitPods()
	c.ledger.awaitStandbys(c.isSynchronous)
	if c.isSynchronous {
		c.await("the DCS has a synchronous standby",
			"kubectl get configmap postgres-sync -o 'jsonpath={.metadata.annotations.sync_standby}' | grep postgres")
	}
	eventually(c.t, "the replicas' Service answers", c.readReplica)
}

func (c *podCluster) readReplica() error { return execAt(c.t.Context(), c.replicas, "select") }

const limitsPatch = `
patches:
- target: {kind: StatefulSet}
  patch: |
    - {op: replace, path: /spec/template/spec/containers/0/resources, value: {limits: {cpu: 700m, memory: 400Mi}}}
`

// update changes the image, and adds the limits under which all later steps run.
func (c *podCluster) update() {
	c.run(`sed -i 's/newTag: "[^"]*"/newTag: next/' kustomization.yaml
		cat >>kustomization.yaml <<END` + limitsPatch + "END\nkubectl apply -k .")
	c.run(guideScripts(c.t, "Update the pods")[0])
	c.awaitPods()
	if images := c.run("kubectl get pods -o 'jsonpath={..spec..image}'"); strings.Count(images, ":next") != 3 {
		c.t.Fatalf("after the update, the pods have the images %s", images)
	}
}

// drain also checks that the disruption budget protects the second node.
func (c *podCluster) drain() {
	command := regexp.MustCompile("kubectl drain NODE[^`]*").FindString(readFile(c.t, "../docs/kubernetes.md"))
	first, second := c.primary.Spec.NodeName, c.standby.Spec.NodeName
	c.run(strings.Replace(command, "NODE", first, 1))
	c.awaitNewPrimary()
	wantIn(c.t, c.run("! "+strings.Replace(command, "NODE", second, 1)+" --timeout=3s"), "disruption budget")
	c.run("kubectl uncordon " + first + " " + second)
}

func (c *podCluster) awaitNewPrimary() {
	c.await("another pod is the primary",
		"kubectl get pods -l role=primary -o name | grep -v "+c.primary.Metadata.Name)
	eventually(c.t, "the Service leads to it", func() error { return c.ledger.exec("select") })
}

// beyondTTL is a time in SQL at which a leader lease that began with the statement has expired.
const beyondTTL = "now() + interval '40 s'"

func (c *podCluster) overload() {
	const clients = 4
	const throttled = "grep -h throttled_usec /sys/fs/cgroup/kubepods.slice/kubepods-pod*/{,*/}cpu.stat | xargs"
	node := c.nodeOf(c.primary)
	before := node.run(throttled)
	results := make(chan error, clients)
	for range clients {
		go func() {
			results <- c.ledger.exec("do $$ begin while clock_timestamp() < " + beyondTTL + " loop end loop; end $$")
		}()
	}
	for range clients {
		must(c.t, <-results)
	}
	if node.run(throttled) == before {
		c.t.Error("the pod was not throttled:", before)
	}
}

// loseAPIServer checks failsafe mode: a session outlasts the leader lease, and both Services work.
func (c *podCluster) loseAPIServer() {
	const outlast = "select pg_sleep_until(" + beyondTTL + ")"
	c.server.Kill()
	must(c.t, c.ledger.exec(outlast+"; create table written_without_api_server ()"))
	must(c.t, c.readReplica())
	must(c.t, c.server.Restart(c.t.Context()))
	must(c.t, c.ledger.exec(outlast))
}

func (c *podCluster) makeSynchronous() {
	c.run("kubectl exec postgres-0 -- tanistctl edit-config --force -s synchronous_mode=true")
	c.isSynchronous = true
}

func (c *podCluster) exhaustMemory() {
	if c.ledger.exec("select length(repeat(repeat('x', 1000000), 900))") == nil {
		c.t.Fatal("the query has stayed within the memory limit")
	}
	// The reason is not always OOMKilled, because containerd can miss that event (its issue 8893).
	c.await("the container was killed", "kubectl get pod "+c.primary.Metadata.Name+" -o yaml | grep 'exitCode: 137'")
}

func (c *podCluster) cutPower() {
	node := c.nodeOf(c.primary)
	node.cutPower()
	c.awaitNewPrimary()
	node.boot()
}
