package main

import (
	"regexp"
	"slices"
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestThreeRegions follows the guide, with one member in each region.
func TestThreeRegions(t *testing.T) {
	hosts := newMachines(t, "node1", "node2", "node3")
	for _, h := range hosts {
		h.provision()
	}
	commands := commandsOf(t, "docs/three-regions.md", "Create the cluster")
	tokens := printedToken.FindAllString(hosts[0].run(commands[1]), -1)
	hosts[1].wantRefusal(hosts[1].join(tokens[0], ""), "the cluster has sites")
	mustRun(t, hosts[1].join(tokens[0], "--site singapore"))
	mustRun(t, hosts[2].command("echo "+tokens[1]+" | "+commands[3]))
	hosts[0].run(commands[4])
	eventually(t, "a standby is synchronous", func() error {
		return hosts[0].answers("select count(*) from pg_stat_replication where sync_state = 'sync'", "1")
	})
	addRow(hosts[0], 1, hosts...)
	wantIn(t, hosts[0].run("tanistctl doctor || true"), "If site seoul is lost", "no acknowledged commit is lost")
	hosts[0].powerOff()
	addRow(awaitCluster(t, hosts[1:]...), 2, hosts[1:]...)
}

// TestStandbyClusterGuide creates a standby cluster of two members, and exchanges the roles.
func TestStandbyClusterGuide(t *testing.T) {
	const page = "docs/standby-cluster.md"
	hosts := newMachines(t, "node1", "node2", "node3", "node4", "node5")
	batman, robin := hosts[0], hosts[3:] // the others stay off
	for _, h := range append(robin, batman) {
		h.provision()
	}
	batman.run("tanist init --scope batman")
	text := readFile(t, "../"+page)
	commands := regexp.MustCompile(`(?m)^    (sudo .*)$`).FindAllStringSubmatch(text, 2)
	batman.run(commands[0][1])
	robin[0].run(commands[1][1])

	// As an editor would, this keeps the comment by which init recognizes its file.
	var source, own, added yaml.Node
	must(t, yaml.Unmarshal([]byte(readFile(t, batman.root+memberFile)), &source))
	must(t, yaml.Unmarshal([]byte(readFile(t, robin[0].root+memberFile)), &own))
	lines := regexp.MustCompile("(?s)```\\w*\n(bootstrap:.*?)```").FindStringSubmatch(text)[1]
	must(t, yaml.Unmarshal([]byte(lines), &added))
	for _, path := range [][]string{{"tls", "secret"}, {"postgresql", "authentication"}} {
		*valueAt(&own, path...) = *valueAt(&source, path...)
	}
	settings := valueAt(&own, "bootstrap", "dcs")
	settings.Content = append(settings.Content, valueAt(&added, "bootstrap", "dcs").Content...)
	edited, err := yaml.Marshal(&own)
	must(t, err)
	robin[0].write(memberFile, string(edited))

	token := printedToken.FindString(robin[0].run("sudo tanist init"))
	t.Log(mustRun(t, robin[1].command("echo "+token+" | sudo tanist join "+robin[0].address)))
	addRow(batman, 1, robin...)
	exchange := commandsOf(t, page, "Exchange the roles")
	wantIn(t, batman.run(exchange[0]), "successfully demoted")
	robin[0].run(exchange[1])
	addRow(awaitCluster(t, robin...), 2, append(robin, batman)...)
}

func valueAt(document *yaml.Node, path ...string) *yaml.Node {
	n := document.Content[0]
	for _, key := range path {
		n = n.Content[slices.IndexFunc(n.Content, func(k *yaml.Node) bool { return k.Value == key })+1]
	}
	return n
}
