package main

import (
	"fmt"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/internal/version"
)

// guideImage is the name of the image in the guide to Kubernetes.
const guideImage = "registry.example.com/tanist"

// diskWithImages returns a guest's disk on which Docker has built the Dockerfile, in /checkout.
// Kubelets find the result as guideImage. A run builds it once.
func diskWithImages(t *testing.T) string {
	disk := guestsDir(t) + "/images.qcow2"
	if _, err := os.Stat(disk); err != nil && !t.Run("build", func(t *testing.T) { buildImages(t, disk) }) {
		t.FailNow()
	}
	return disk
}

func buildImages(t *testing.T, disk string) {
	g := newGuest(newGuestHosts(t, "builder")[0], guestFiles+"/disk")
	shell(t, `mkdir -p "$1/compiled"; tar -xf "$2" -C "$1/compiled" --strip-components=2 --wildcards '*/bin/*'
		cd ..; cp -r --parents Dockerfile .dockerignore compose.yaml Makefile scripts packaging/image "$1"`,
		g.root+"/srv/checkout", find(t, distDir(t), nativeTar))
	g.boot()
	g.run("./base-images; cp -a checkout /")
	g.run("cd /checkout; docker build -t tanist --build-arg PG_MAJOR=17 .")
	wantIn(t, g.run("docker run --rm --network none tanist --version"), versionIn(t, distDir(t)))
	g.run(fmt.Sprintf(`docker tag tanist %s:%s; docker tag tanist %[1]s:next
		docker save %[1]s localhost/pause | ctr --namespace k8s.io images import -
		systemctl stop docker containerd; sync`, guideImage, version.Release))
	g.cutPower()
	shell(t, `cp "$1" "$2.unfinished"; mv "$2.unfinished" "$2"`, g.dir+"/disk.qcow2", disk)
}

// TestGuestCompose follows the manual under a Docker engine.
func TestGuestCompose(t *testing.T) {
	disk := diskWithImages(t)
	g := newGuest(newGuestHosts(t, "docker")[0], disk)
	g.hasOwnTime = true
	g.boot()
	const compose = "cd /checkout; docker compose "
	keepLogs := func() { g.keep("containers", compose+"logs") }
	t.Cleanup(keepLogs)
	commands := commandsOf(t, "docs/reference/install.md", "In containers")
	g.run("systemctl start docker; cd /checkout\n" + commands[0] + "\n" + commands[1])
	for port := 5433; port <= 5435; port++ {
		mustRun(t, g.controlSSH("-O", "forward", "-L", fmt.Sprintf("127.0.0.1:%d:127.0.0.1:%[1]d", port)))
	}
	l := newLedger(t, "host=127.0.0.1,127.0.0.1,127.0.0.1 port=5433,5434,5435",
		g.run(". /checkout/.env; echo $SUPERUSER_PASSWORD"))
	settle := func() { l.awaitStandbys(false) }
	settle()
	leader := g.run("cd /checkout; " + commands[2] + " | awk '/ Leader / { print $2 }'")
	l.play(step{"a stop of the leader", 1, func() {
		g.run(compose + "stop " + leader)
		eventually(t, "another member leads", func() error { return l.exec("select") })
		g.run(compose + "start " + leader)
	}}, settle)
	l.play(step{"down and up", 2, func() {
		keepLogs()
		g.run(compose + "down; docker compose up --detach")
	}}, settle)
	g.await("all containers are healthy", compose+"ps --format '{{.Health}}' | grep -cx healthy | grep -x 3")
}
