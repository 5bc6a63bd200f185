package demo

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// The commands tell the user to kill the leader's agent, so curl must ask another one. A real run
// shows one leader only, by chance.
func TestCurlOutlivesTheLeader(t *testing.T) {
	memberNames := []string{"anna", "bert", "carl"}
	for _, leader := range memberNames {
		cluster := dcs.Cluster{Leader: &dcs.Leader{Name: leader}}
		d := &demo{}
		for _, name := range memberNames {
			cluster.Members = append(cluster.Members, dcs.Member{Name: name})
			d.hosts = append(d.hosts, &host{Name: name, REST: name + ":8008"})
		}
		d.view = &view{cluster: overview.Of("demo", cluster)}
		text := d.suggestedCommands()
		if !strings.Contains(text, "the agent of "+leader) || strings.Contains(text, "http://"+leader) {
			t.Errorf("%s leads:\n%s", leader, text)
		}
	}
}
