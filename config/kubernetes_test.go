package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func loadKubernetes(t *testing.T, text string, environ ...string) (*Config, []Warning, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "p.yml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(Options{Path: path, Environ: environ})
}

func TestKubernetesFromFileAndEnvironment(t *testing.T) {
	want := &Kubernetes{
		Namespace: "db", Labels: map[string]string{"app.kubernetes.io/name": "tanist"},
		ScopeLabel: "version", RoleLabel: "spilo-role", TmpRoleLabel: "tmp",
		LeaderLabelValue: "master", FollowerLabelValue: "standby", StandbyLeaderLabelValue: "head",
		BootstrapLabels: map[string]string{"phase": "1"},
		UseEndpoints:    true, PodIP: "192.0.2.7",
		Ports:  []KubernetesPort{{"postgresql", 5432, ""}, {"pool", 6432, "TCP"}},
		CACert: "/ca.crt", Context: "prod", BypassAPIService: true,
		Service: "[2001:db8::1]:443", Kubeconfigs: []string{"/a", "/b"},
	}
	pod := []string{"KUBERNETES_SERVICE_HOST=2001:db8::1", "KUBERNETES_SERVICE_PORT=443", "KUBECONFIG=/a:/b", "HOME=/h"}
	file, variables := "kubernetes:\n", []string{}
	for key, value := range map[string]string{
		"namespace": "db", "labels": "{app.kubernetes.io/name: tanist}", "scope_label": "version",
		"role_label": "spilo-role", "tmp_role_label": "tmp", "leader_label_value": "master",
		"follower_label_value": "standby", "standby_leader_label_value": "head", "bootstrap_labels": "{phase: 1}",
		"use_endpoints": "true", "pod_ip": "192.0.2.7", "cacert": "/ca.crt", "context": "prod",
		"ports":              "[{name: postgresql}, {name: pool, port: 6432, protocol: TCP}]",
		"bypass_api_service": "true", "retriable_http_codes": "502, 403",
	} {
		file += "  " + key + ": " + value + "\n"
		variables = append(variables, "PATRONI_KUBERNETES_"+strings.ToUpper(key)+"="+value)
	}
	for text, environ := range map[string][]string{file: pod, "scope: demo": append(variables, pod...)} {
		c, warnings, err := loadKubernetes(t, text, environ...)
		if err != nil || len(warnings) > 0 {
			t.Fatal(err, warnings)
		}
		if diff := cmp.Diff(want, c.Kubernetes); diff != "" {
			t.Errorf("%s\n%s", text, diff)
		}
	}
}

func TestKubernetesMistakes(t *testing.T) {
	for line, want := range map[string]string{
		"namespace: Big":                "p.yml:3: kubernetes.namespace: must be the name of a namespace",
		"role_label: a b":               "p.yml:3: kubernetes.role_label: must be the name of a label",
		"role_label: app":               "app is also one of the labels that find the cluster's pods",
		"bootstrap_labels: {app: new}":  "app is also one of the labels that find the cluster's pods",
		"bootstrap_labels: {a/b/c: x}":  "is not the name of a label",
		"leader_label_value: 'a,b'":     "must be the value of a label",
		"follower_label_value: primary": "equals leader_label_value",
		"pod_ip: db-0":                  "must be an IP address",
		"pod_ip: 127.0.0.1":             "Endpoints cannot have the address 127.0.0.1",
		"ports: 5432":                   "must be a list of ports",
		"ports: [5432]":                 "must be a mapping",
		"ports: [{port: 70000}]":        "65535",
		"ports: [{port: 1}, {port: 2}]": "needs a name of its own",
	} {
		_, _, err := loadKubernetes(t, "kubernetes:\n  labels: {app: db}\n  "+line+"\n  use_endpoints: true\n")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
	c, warnings, err := loadKubernetes(t, "scope: my_db\nname: Db\nnamespace: /db/\nkubernetes: {}\n")
	if err == nil || !strings.Contains(err.Error(), "kubernetes.labels: is missing") || len(warnings) != 1 {
		t.Errorf("without labels, and with a namespace at the top: %v, %v", err, warnings)
	}
	_, err = c.Validate(Checks{})
	for _, want := range []string{"scope: cannot be the name of an object", "name: cannot be the name of a pod"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestKubernetesNamespaceAtTheTop(t *testing.T) {
	for _, c := range []struct {
		top, own, want string
		isTopLevel     bool
		warnings       int
	}{
		{"shop", "", "shop", true, 0},
		{"shop", "shop", "shop", false, 0},
		{"shop", "db", "db", false, 1},
		{"default", "", "default", false, 0},
		{"/service/", "", "default", false, 0},
		{"/shop/", "", "default", false, 1},
	} {
		cfg, warnings, err := loadKubernetes(t, "namespace: "+c.top+"\nkubernetes:\n  labels: {}\n  namespace: "+c.own)
		if err != nil {
			t.Fatal(err)
		}
		k := cfg.Kubernetes
		if k.Namespace != c.want || k.NamespaceIsTopLevel != c.isTopLevel || len(warnings) != c.warnings {
			t.Errorf("%+v: got %+v, %v", c, k, warnings)
		}
	}
}
