package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

const manifestsNamespace = "databases"

// TestManifests applies contrib/kubernetes to a real API server, in a namespace that enforces the
// restricted pod security standard.
//
//evidence:kubernetes
func TestManifests(t *testing.T) {
	d := deploy(t, kubetest.Start(t))
	pod := d.createPod("postgres-0", "192.0.2.1")

	unrestricted := bytes.Replace(d.podRequest("postgres-1"), []byte(`"runAsNonRoot":true,`), nil, 1)
	err := d.Admin.Do(t.Context(), http.MethodPost, d.Path(kubetest.Pods, ""), json.RawMessage(unrestricted), nil)
	if kubetest.Status(err) != http.StatusForbidden || !strings.Contains(err.Error(), "restricted") {
		t.Errorf("a pod that may run as root: %v", err)
	}

	var role struct{ Rules []kubetest.Rule }
	d.read("Role/postgres", &role)
	if diff := cmp.Diff(kubetest.LeastRights(kubetest.ConfigMaps)[:2], role.Rules); diff != "" {
		t.Errorf("the Role does not have the rights that the other tests run with:\n%s", diff)
	}

	d.checkUpdateStrategy()

	from := config.Options{Path: "../contrib/kubernetes/patroni.yml", Environ: d.environment(pod)}
	cfg, warnings, err := config.LoadAgent(from, config.Checks{})
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	k := cfg.Kubernetes
	labels := maps.Clone(k.Labels)
	labels[k.ScopeLabel] = cfg.Scope
	if !maps.Equal(labels, d.template.Metadata.Labels) || k.Namespace != d.Name || cfg.Name != pod.Name {
		t.Errorf("the agent %s looks for %v in %s, and its pod has %v",
			cfg.Name, labels, k.Namespace, d.template.Metadata)
	}
	roles := map[string]string{"postgres": k.LeaderLabelValue, "postgres-replicas": k.FollowerLabelValue}
	for name, role := range roles {
		var service struct {
			Spec struct{ Selector map[string]string }
		}
		d.read("Service/"+name, &service)
		if labels[k.RoleLabel] = role; !maps.Equal(labels, service.Spec.Selector) {
			t.Errorf("the Service %s selects %v, want %v", name, service.Spec.Selector, labels)
		}
	}
}

// checkUpdateStrategy checks that the controller replaces no pod, also of a StatefulSet that has
// the default strategy, as that of release 0.3.0. The patch is what kubectl apply sends.
func (d *deployment) checkUpdateStrategy() {
	path := "/apis/apps/v1/namespaces/" + d.Name + "/statefulsets/postgres"
	for _, strategy := range []any{nil, d.strategy} {
		patch := kubetest.Object{"spec": kubetest.Object{"updateStrategy": strategy}}
		must(d.t, d.Admin.Do(d.t.Context(), http.MethodPatch, path, patch, nil))
	}
	var set struct {
		Spec struct{ UpdateStrategy struct{ Type string } }
	}
	must(d.t, d.Admin.Do(d.t.Context(), http.MethodGet, path, nil, &set))
	if got := set.Spec.UpdateStrategy.Type; got != "OnDelete" {
		d.t.Errorf("with the strategy %s, an update can delete the only pod that serves", got)
	}
}

// deployment is the manifests on an API server. The test does the work of the StatefulSet's
// controller and of the kubelet.
type deployment struct {
	*kubetest.Namespace
	t        *testing.T
	objects  map[string]json.RawMessage // as the server has stored them, by KIND/NAME
	template podTemplate
	strategy any // the StatefulSet's updateStrategy, as it is written
}

type podTemplate struct {
	Metadata struct{ Labels map[string]string }
	Spec     struct {
		SecurityContext struct{ RunAsUser, RunAsGroup int }
		Containers      []struct {
			Env []struct {
				Name, Value string
				ValueFrom   struct {
					FieldRef     struct{ FieldPath string }
					SecretKeyRef struct{ Key string }
				}
			}
			SecurityContext               struct{ ReadOnlyRootFilesystem bool }
			VolumeMounts                  []struct{ Name, MountPath string }
			ReadinessProbe, LivenessProbe struct {
				HTTPGet                         struct{ Path string }
				PeriodSeconds, FailureThreshold int
			}
		}
	}
}

func deploy(t *testing.T, server *kubetest.Server) *deployment {
	d := &deployment{
		Namespace: &kubetest.Namespace{Name: manifestsNamespace, Admin: server.Admin},
		t:         t, objects: map[string]json.RawMessage{},
	}
	namespace := kubetest.Object{"metadata": kubetest.Object{
		"name": d.Name, "labels": map[string]string{"pod-security.kubernetes.io/enforce": "restricted"},
	}}
	must(t, d.Admin.Do(t.Context(), http.MethodPost, "/api/v1/namespaces", namespace, nil))
	for documents := yaml.NewDecoder(bytes.NewReader(kustomize(t))); ; {
		var object kubetest.Object
		err := documents.Decode(&object)
		if errors.Is(err, io.EOF) {
			break
		}
		must(t, err)
		if object["kind"] == "StatefulSet" {
			d.strategy = object["spec"].(kubetest.Object)["updateStrategy"]
		}
		d.create(object)
	}
	var set struct {
		Spec struct{ Template podTemplate }
	}
	d.read("StatefulSet/postgres", &set)
	d.template = set.Spec.Template
	return d
}

// kustomize builds the manifests below an overlay that sets the namespace, as the manual does.
func kustomize(t *testing.T) []byte {
	program, err := exec.LookPath(filepath.Join(filepath.Dir(kubetest.Require(t)), "kustomize"))
	if err != nil {
		if program, err = exec.LookPath("kustomize"); err != nil {
			t.Fatal("kustomize is neither beside kube-apiserver nor on PATH")
		}
	}
	const script = `cp -r ../contrib/kubernetes "$1/base"; cd "$1"
		printf 'resources: [base]\nnamespace: %s\n' "$3" >kustomization.yaml; "$2" build -o all.yaml .`
	dir := t.TempDir()
	shell(t, script, dir, program, manifestsNamespace)
	return []byte(readFile(t, dir+"/all.yaml"))
}

func (d *deployment) create(object kubetest.Object) {
	kind, group := object["kind"].(string), "/apis/"+object["apiVersion"].(string)
	if group == "/apis/v1" {
		group = "/api/v1"
	}
	path := group + "/namespaces/" + d.Name + "/" + strings.ToLower(kind) + "s?fieldValidation=Strict"
	var stored json.RawMessage
	must(d.t, d.Admin.Do(d.t.Context(), http.MethodPost, path, object, &stored))
	d.objects[kind+"/"+object["metadata"].(kubetest.Object)["name"].(string)] = stored
}

func (d *deployment) read(name string, into any) {
	d.t.Helper()
	if err := json.Unmarshal(d.objects[name], into); err != nil {
		d.t.Fatalf("%s: %v", name, err)
	}
}

// podRequest is a pod of the StatefulSet, as JSON.
func (d *deployment) podRequest(name string) []byte {
	var set struct {
		Spec struct {
			Template struct{ Metadata, Spec kubetest.Object }
		}
	}
	d.read("StatefulSet/postgres", &set)
	meta, spec := set.Spec.Template.Metadata, set.Spec.Template.Spec
	meta["name"] = name
	spec["volumes"] = append(spec["volumes"].([]any),
		kubetest.Object{"name": "data", "persistentVolumeClaim": kubetest.Object{"claimName": "data-" + name}})
	text, err := json.Marshal(kubetest.Object{"metadata": meta, "spec": spec})
	must(d.t, err)
	return text
}

func (d *deployment) createPod(name, ip string) *kubetest.Pod {
	var created struct{ Metadata kubetest.Meta }
	request := json.RawMessage(d.podRequest(name))
	must(d.t, d.Admin.Do(d.t.Context(), http.MethodPost, d.Path(kubetest.Pods, ""), request, &created))
	return &kubetest.Pod{Name: name, UID: created.Metadata.UID, IP: ip}
}

// environment resolves the container's variables.
func (d *deployment) environment(pod *kubetest.Pod) (environ []string) {
	fields := map[string]string{"metadata.name": pod.Name, "metadata.namespace": d.Name, "status.podIP": pod.IP}
	for name, value := range d.template.Metadata.Labels {
		fields["metadata.labels['"+name+"']"] = value
	}
	earlier, reference := map[string]string{}, regexp.MustCompile(`\$\(\w+\)`)
	for _, e := range d.template.Spec.Containers[0].Env {
		value := reference.ReplaceAllStringFunc(e.Value, func(ref string) string { return earlier[ref] })
		if key := e.ValueFrom.SecretKeyRef.Key; key != "" {
			value = "the-secret-with-the-key-" + key
		}
		if path := e.ValueFrom.FieldRef.FieldPath; path != "" {
			value = fields[path]
		}
		earlier["$("+e.Name+")"], environ = value, append(environ, e.Name+"="+value)
	}
	return environ
}
