package kubetest

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"
)

// Resource is a kind of object, by its name in a path.
type Resource string

// Members keep their state in the first two.
const (
	ConfigMaps Resource = "configmaps"
	Endpoints  Resource = "endpoints"
	Pods       Resource = "pods"
	Services   Resource = "services"
)

// Namespace is a namespace whose service account "default" has a Role. Its methods act as Admin.
type Namespace struct {
	Name    string
	Objects Resource // ConfigMaps or Endpoints
	Admin   Client

	pods atomic.Int32
}

// Rule is a rule of a Role.
type Rule struct {
	APIGroups []string   `json:"apiGroups"`
	Resources []Resource `json:"resources"`
	Verbs     []string   `json:"verbs"`
}

// LeastRights are the rights that Crunchy's operator grants, which is the least of all operators.
// It uses Endpoints; for ConfigMaps these are the same verbs.
func LeastRights(objects Resource) []Rule {
	core := []string{""}
	return []Rule{
		{core, []Resource{objects}, []string{"create", "deletecollection", "get", "list", "patch", "watch"}},
		{core, []Resource{Pods}, []string{"get", "list", "patch", "watch"}},
		{core, []Resource{Services}, []string{"create"}},
	}
}

const rbacGroup = "rbac.authorization.k8s.io"

// CreateNamespace returns when the service account has LeastRights.
func CreateNamespace(ctx context.Context, admin Client, name string, objects Resource) (*Namespace, error) {
	ns := &Namespace{Name: name, Objects: objects, Admin: admin}
	member := Object{"name": "member"}
	for _, o := range []struct {
		path string
		body Object
	}{
		{"/api/v1/namespaces", Object{"metadata": Object{"name": name}}},
		{ns.Path("serviceaccounts", ""), Object{"metadata": Object{"name": "default"}}},
		{ns.rbacPath("roles"), Object{"metadata": member}},
		{ns.rbacPath("rolebindings"), Object{
			"metadata": member,
			"roleRef":  Object{"apiGroup": rbacGroup, "kind": "Role", "name": "member"},
			"subjects": []Object{{"kind": "ServiceAccount", "name": "default", "namespace": name}},
		}},
	} {
		if err := admin.Do(ctx, http.MethodPost, o.path, o.body, nil); err != nil {
			return nil, err
		}
	}
	return ns, ns.Grant(ctx, LeastRights(objects))
}

// Path is the path of an object, or of all objects of a resource if name is empty.
func (ns *Namespace) Path(r Resource, name string) string {
	path := "/api/v1/namespaces/" + ns.Name + "/" + string(r)
	if name != "" {
		path += "/" + name
	}
	return path
}

func (ns *Namespace) rbacPath(rest string) string {
	return "/apis/" + rbacGroup + "/v1/namespaces/" + ns.Name + "/" + rest
}

// Grant replaces the rules of the Role. It returns when the API server enforces them.
func (ns *Namespace) Grant(ctx context.Context, rules []Rule) error {
	// The server caches Roles. A rule that grants nothing real shows which version it has.
	mark := fmt.Sprint("mark-", time.Now().UnixNano())
	rules = append([]Rule{{[]string{"kubetest"}, []Resource{"marks"}, []string{mark}}}, rules...)
	if err := ns.Admin.Do(ctx, http.MethodPatch, ns.rbacPath("roles/member"), Object{"rules": rules}, nil); err != nil {
		return err
	}
	const reviews = "/apis/authorization.k8s.io/v1/subjectaccessreviews"
	question := Object{"spec": Object{
		"user":               "system:serviceaccount:" + ns.Name + ":default",
		"resourceAttributes": Object{"namespace": ns.Name, "group": "kubetest", "resource": "marks", "verb": mark},
	}}
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for ; ; <-ticker.C {
		var review struct{ Status struct{ Allowed bool } }
		err := ns.Admin.Do(ctx, http.MethodPost, reviews, question, &review)
		if err != nil || review.Status.Allowed {
			return err
		}
	}
}

// Token returns a new token of the service account, valid for a day. If pod is not nil, the token
// ends with that pod, like the one that a kubelet mounts.
func (ns *Namespace) Token(ctx context.Context, pod *Pod) (string, error) {
	if pod == nil {
		return ns.TokenOf(ctx, "default", Bound{})
	}
	return ns.TokenOf(ctx, "default", Bound{"Pod", pod.Name, pod.UID})
}

// Bound names the object with which a token ends. The zero value names none.
type Bound struct{ Kind, Name, UID string }

// TokenOf is Token for any service account and object.
func (ns *Namespace) TokenOf(ctx context.Context, account string, to Bound) (string, error) {
	spec := Object{"expirationSeconds": 24 * 60 * 60}
	if to.Kind != "" {
		spec["boundObjectRef"] = Object{"apiVersion": "v1", "kind": to.Kind, "name": to.Name, "uid": to.UID}
	}
	var reply struct{ Status struct{ Token string } }
	err := ns.Admin.Do(ctx, http.MethodPost, ns.Path("serviceaccounts", account+"/token"), Object{"spec": spec}, &reply)
	return reply.Status.Token, err
}

// Meta is the metadata of an object.
type Meta struct {
	Name, UID, ResourceVersion string
	Labels, Annotations        map[string]string
}

// Meta reads the metadata of an object. If there is none, the error's Status is 404.
func (ns *Namespace) Meta(ctx context.Context, r Resource, name string) (Meta, error) {
	var reply struct{ Metadata Meta }
	err := ns.Admin.Do(ctx, http.MethodGet, ns.Path(r, name), nil, &reply)
	return reply.Metadata, err
}

// Delete removes an object at once, like `kubectl delete --force`.
func (ns *Namespace) Delete(ctx context.Context, r Resource, name string) error {
	return ns.Admin.Do(ctx, http.MethodDelete, ns.Path(r, name)+"?gracePeriodSeconds=0", nil, nil)
}

// Pod is a pod as it was created.
type Pod struct {
	Name, UID, Node string
	IP              string // a documentation address, as Endpoints refuse loopback; nothing listens
}

// CreatePod creates a pod that says that it runs and is ready. Its host name is its name.
func (ns *Namespace) CreatePod(ctx context.Context, name string, labels map[string]string) (*Pod, error) {
	pod := &Pod{Name: name, Node: "node-" + name, IP: fmt.Sprint("198.51.100.", 1+(ns.pods.Add(1)-1)%254)}
	var created struct{ Metadata Meta }
	err := ns.Admin.Do(ctx, http.MethodPost, ns.Path(Pods, ""), Object{
		"metadata": Object{"name": name, "labels": labels},
		"spec": Object{
			"nodeName": pod.Node, "hostname": name,
			"containers": []Object{{"name": "postgres", "image": "none"}},
		},
	}, &created)
	if err != nil {
		return nil, err
	}
	pod.UID = created.Metadata.UID
	status := Object{
		"phase": "Running", "podIP": pod.IP, "podIPs": []Object{{"ip": pod.IP}},
		"conditions": []Object{{"type": "Ready", "status": "True"}},
	}
	return pod, ns.Admin.Do(ctx, http.MethodPatch, ns.Path(Pods, name+"/status"), Object{"status": status}, nil)
}
