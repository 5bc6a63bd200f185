package kubernetes_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes"
)

func TestInvalidSettings(t *testing.T) {
	type config = kubernetes.Config
	type ports = []kubernetes.Port
	for want, c := range map[string]config{
		`namespace "a/b"`:             {Namespace: "a/b"},
		`scope "15/main"`:             {Scope: "15/main"},
		`scope ""`:                    {Name: "a"},
		`name "Node_1"`:               {Scope: "s", Name: "Node_1"},
		`labels "a,b=c"`:              {Labels: map[string]string{"app": "a,b=c"}},
		`labels "a/b/c"`:              {Labels: map[string]string{"a/b/c": "x"}},
		`role_label "role": it also`:  {Labels: map[string]string{"role": "db"}},
		`follower_label_value "a b"`:  {FollowerLabelValue: "a b"},
		`bootstrap_labels "cluster-n`: {BootstrapLabels: map[string]string{"cluster-name": "x"}},
		`pod_ip "127.0.0.1"`:          {UseEndpoints: true, PodIP: "127.0.0.1"},
		`ports: port "70000"`:         {UseEndpoints: true, Ports: ports{{Port: 70000}}},
		`ports: name ""`:              {UseEndpoints: true, Ports: ports{{Name: "a"}, {Port: 1}}},
		`ports: protocol "tcp"`:       {UseEndpoints: true, Ports: ports{{Protocol: "tcp"}}},
		`Config.Client is missing`:    {URL: "https://api.example"},
		`url "api.example:6443"`:      {URL: "api.example:6443", Client: &http.Client{}},
	} {
		if _, err := kubernetes.New(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestRequestsThatCannotBeAtomicAreRefused(t *testing.T) {
	refuse := &link{hooks: []hook{func(c call, _ sender) (*http.Response, error) {
		t.Errorf("%s %s was sent", c.Method, c.URL)
		return reply(http.StatusForbidden, "")
	}}}
	b, err := kubernetes.New(kubernetes.Config{URL: "https://api.example", Client: &http.Client{Transport: refuse}})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	for want, tx := range map[string]dcs.Txn{
		"/service/SCOPE/": {Do: []dcs.Write{{Key: "/other/demo/leader"}}},
		"of one cluster":  {Do: []dcs.Write{{Key: folder + "a"}, {Key: "/service/other/a"}}},
		"written twice":   {Do: []dcs.Write{{Key: folder + "a"}, {Key: folder + "a"}}},
		"of their own":    {Do: []dcs.Write{{Key: folder + "config"}, {Key: folder + "sync"}}},
		"with other keys": {If: []dcs.Cond{{Key: folder + "leader"}}, Do: []dcs.Write{{Key: folder + "failover"}}},
	} {
		if _, err := b.Apply(t.Context(), tx); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
