//go:build linux

package testcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
	"github.com/tanist-ha/tanist/internal/testing/launcher"
	"github.com/tanist-ha/tanist/internal/testing/testtools"
)

// The kinds of stores that need a kube-apiserver, which KUBE_APISERVER names.
const (
	ConfigMapsStore Kind = "kubernetes"
	EndpointsStore  Kind = "kubernetes-endpoints"
)

// KubernetesKinds are not among Kinds, whose servers `make test-slow` installs.
var KubernetesKinds = []Kind{ConfigMapsStore, EndpointsStore}

// IsKubernetes reports whether k is one of KubernetesKinds.
func (k Kind) IsKubernetes() bool { return slices.Contains(KubernetesKinds, k) }

// KubernetesNamespace has the pods and the objects of a cluster.
const KubernetesNamespace = "databases"

// Kubernetes is API servers on one etcd. The servers of Store are the API servers. Each node has a
// pod, which is only an object, and the rights of [kubetest.LeastRights].
type Kubernetes struct {
	ensemble
	Namespace *kubetest.Namespace // nil until the first Start; it acts through the first server

	c           *Cluster
	plane       *launcher.Kubernetes
	admins      []kubetest.Client // one for each server
	etcd        ensemble
	controllers ensemble
	proxies     []*apiProxy // one for each server, with Options.APIProxies

	mu   sync.Mutex
	pods map[*Node]*pod
}

// newKubernetes configures the servers and does not start them.
func (c *Cluster) newKubernetes() (*Kubernetes, error) {
	program, err := c.installKubernetes()
	if err != nil {
		return nil, err
	}
	k := &Kubernetes{c: c, pods: map[*Node]*pod{}}
	if k.plane, err = launcher.PrepareKubernetes(c.storeHost(), program, c.Servers); err != nil {
		return nil, err
	}
	k.etcd.add(k.plane.Etcd, c.baseSpec)
	k.controllers.add(k.plane.ControllerManager, c.baseSpec)
	for _, s := range k.plane.APIServers {
		k.add(s, c.baseSpec)
		k.admins = append(k.admins, kubetest.NewClient(s.Address, k.plane.Transport(), k.plane.AdminToken))
		if c.APIProxies {
			p, err := k.newProxy(s.Address)
			if err != nil {
				k.close()
				return nil, err
			}
			k.proxies = append(k.proxies, p)
		}
	}
	c.baseSpec.env = append(slices.Clone(c.baseSpec.env), "KUBECONFIG="+filepath.Join(c.Dir, "kubeconfig"))
	return k, nil
}

// installKubernetes puts the programs where the cluster's user can run them.
func (c *Cluster) installKubernetes() (apiServer string, err error) {
	source, err := launcher.FindAPIServer()
	if err != nil {
		return "", err
	}
	controllers := filepath.Join(filepath.Dir(source), "kube-controller-manager")
	if _, err := testtools.InstallFile(controllers, c.Dir); err != nil {
		return "", err
	}
	return testtools.InstallFile(source, c.Dir)
}

// Addresses implements Store. With Options.APIProxies they are those of the proxies.
func (k *Kubernetes) Addresses() []string {
	all := k.ensemble.Addresses()
	for i, p := range k.proxies {
		all[i] = p.tcp.Addr()
	}
	return all
}

// Start implements Store. The first call also creates the namespace.
func (k *Kubernetes) Start(ctx context.Context) (err error) {
	if err := k.etcd.Start(ctx); err != nil {
		return err
	}
	if err := k.ensemble.Start(ctx); err != nil || k.Namespace != nil {
		return err
	}
	objects := kubetest.ConfigMaps
	if k.c.Kind == EndpointsStore {
		objects = kubetest.Endpoints
	}
	if k.Namespace, err = kubetest.CreateNamespace(ctx, k.admins[0], KubernetesNamespace, objects); err != nil {
		return err
	}
	if k.bypasses(k.Addresses()) {
		if err := k.publishServers(ctx); err != nil {
			return err
		}
	}
	token, err := k.Namespace.Token(ctx, nil)
	if err != nil {
		return err
	}
	return k.writeKubeconfig(k.c.Dir, k.Addresses()[0], token)
}

// bypasses reports whether an agent finds these servers by bypass_api_service, in place of a
// Service. Endpoints cannot list loopback addresses.
func (k *Kubernetes) bypasses(addresses []string) bool {
	return len(addresses) > 1 && k.c.Layout == Namespaces && slices.Equal(addresses, k.Addresses())
}

// publishServers lists the servers where bypass_api_service looks for them.
func (k *Kubernetes) publishServers(ctx context.Context) error {
	type object = kubetest.Object
	var subsets []object
	for _, address := range k.Addresses() {
		ip, text, _ := net.SplitHostPort(address)
		port, _ := strconv.Atoi(text) // the harness has made the address
		subsets = append(subsets, object{
			"addresses": []object{{"ip": ip}}, "ports": []object{{"name": "https", "port": port}},
		})
	}
	const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/"
	name := object{"name": "kubernetes"}
	var errs []error
	for path, body := range map[string]object{
		"/api/v1/namespaces/default/endpoints": {"metadata": name, "subsets": subsets},
		rbac + "roles": {"metadata": name, "rules": []kubetest.Rule{
			{APIGroups: []string{""}, Resources: []kubetest.Resource{kubetest.Endpoints}, Verbs: []string{"get"}},
		}},
		rbac + "rolebindings": {
			"metadata": name,
			"roleRef":  object{"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "kubernetes"},
			"subjects": []object{{"kind": "ServiceAccount", "name": "default", "namespace": KubernetesNamespace}},
		},
	} {
		errs = append(errs, k.admins[0].Do(ctx, http.MethodPost, path, body, nil))
	}
	return errors.Join(errs...)
}

// Section implements Store. An agent that does not bypass uses one of the addresses.
func (k *Kubernetes) Section(n *Node, addresses []string) (string, map[string]any) {
	k.podOf(n).server = addresses[(n.index-1)%len(addresses)]
	return "kubernetes", map[string]any{
		"namespace": KubernetesNamespace, "context": "test", "labels": map[string]any{"application": "tanist"},
		"use_endpoints": k.c.Kind == EndpointsStore, "bypass_api_service": k.bypasses(addresses),
		"ports": []any{map[string]any{"name": "postgresql", "port": 5432}},
	}
}

// Leader implements Store. API servers have none, so it is the first.
func (k *Kubernetes) Leader(context.Context) (int, error) { return 0, nil }

// Wipe implements Store.
func (k *Kubernetes) Wipe(...int) error {
	return errors.New("wipe Kubernetes: that would remove the pods too (hint: delete the objects)")
}

// StartControllers starts the controller manager, or restarts it. It does not wait for its work.
func (k *Kubernetes) StartControllers(ctx context.Context) error {
	if err := k.controllers.Kill(ctx); err != nil {
		return err
	}
	return k.controllers.Start(ctx)
}

// Traffic implements Store. It counts the finished requests for the cluster's kind of objects and
// for pods, and no bytes.
func (k *Kubernetes) Traffic(ctx context.Context, i int) (Traffic, error) {
	t := Traffic{ByMethod: map[string]float64{}, NoBytes: true}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, k.admins[i].URL+"/metrics", nil)
	if err != nil {
		return t, err
	}
	raw, err := fetch(k.admins[i].HTTP, req)
	if err != nil {
		return t, err
	}
	isOurs := regexp.MustCompile(fmt.Sprintf(
		`^apiserver_request_total\{.*,resource="(%s|pods)",scope="(namespace|resource)"`, k.Namespace.Objects))
	err = forEachSample(raw, func(name string, value float64) {
		if found := isOurs.FindStringSubmatch(name); found != nil {
			t.Requests += value
			t.ByMethod[labelValue(name, "verb")+" "+found[1]] += value
		}
	})
	return t, err
}

// writeKubeconfig writes the files kubeconfig and token in dir.
func (k *Kubernetes) writeKubeconfig(dir, server, token string) error {
	file := filepath.Join(dir, "token")
	for path, text := range map[string]string{
		file: token, filepath.Join(dir, "kubeconfig"): k.plane.Kubeconfig(server, KubernetesNamespace, token, file),
	} {
		// A kubelet renames too, so that no reader sees a part.
		err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o644), os.Rename(path+".new", path))
		if err != nil {
			return fmt.Errorf("write the credentials for Kubernetes: %w", err)
		}
	}
	return nil
}

func (k *Kubernetes) close() {
	for _, admin := range k.admins {
		admin.HTTP.CloseIdleConnections()
	}
	for _, p := range k.proxies {
		p.close()
	}
}
