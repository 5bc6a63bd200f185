//go:build linux

package testcluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

// pod is what a kubelet would provide for a node.
type pod struct {
	object *kubetest.Pod // nil until the node's first start
	server string        // the API server of its kubeconfig
	secret string        // the object that its token is bound to
}

func (k *Kubernetes) podOf(n *Node) *pod {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.pods[n] == nil {
		k.pods[n] = &pod{}
	}
	return k.pods[n]
}

// Pod returns the pod of a node that has been started.
func (k *Kubernetes) Pod(n *Node) *kubetest.Pod { return k.podOf(n).object }

// Kubeconfig is the path of the node's kubeconfig, which exists from its first start.
func (n *Node) Kubeconfig() string { return filepath.Join(n.Dir, "kubeconfig") }

// podEnvironment returns the variables of the node's agent, if the store is Kubernetes. The first
// call creates the pod.
func (n *Node) podEnvironment() ([]string, error) {
	k := n.c.Kubernetes
	if k == nil {
		return nil, nil
	}
	if k.Pod(n) == nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := k.ReplacePod(ctx, n); err != nil {
			return nil, fmt.Errorf("create the pod of %s: %w", n.Name, err)
		}
	}
	return []string{"KUBECONFIG=" + n.Kubeconfig()}, nil
}

// ReplacePod deletes the node's pod by force, and creates another of its name, with a new token.
// The node's processes are left alone.
func (k *Kubernetes) ReplacePod(ctx context.Context, n *Node) error {
	text, err := os.ReadFile(n.ConfigFile)
	if err != nil {
		return err
	}
	var file struct{ Scope string }
	if err := yaml.Unmarshal(text, &file); err != nil {
		return err
	}
	err = k.Namespace.Delete(ctx, kubetest.Pods, n.Name)
	if err != nil && kubetest.Status(err) != http.StatusNotFound {
		return err
	}
	labels := map[string]string{"application": "tanist", "cluster-name": file.Scope}
	if k.podOf(n).object, err = k.Namespace.CreatePod(ctx, n.Name, labels); err != nil {
		return err
	}
	return k.RotateToken(ctx, n)
}

// RotateToken gives the node a new token, and revokes the one that it had. An API server accepts
// that for up to ten seconds more.
func (k *Kubernetes) RotateToken(ctx context.Context, n *Node) error {
	const secrets kubetest.Resource = "secrets"
	ns, p := k.Namespace, k.podOf(n)
	var secret struct{ Metadata kubetest.Meta }
	request := kubetest.Object{"metadata": kubetest.Object{"generateName": "token-"}}
	if err := ns.Admin.Do(ctx, http.MethodPost, ns.Path(secrets, ""), request, &secret); err != nil {
		return err
	}
	token, err := ns.TokenOf(ctx, "default", kubetest.Bound{Kind: "Secret", Name: secret.Metadata.Name})
	if err != nil {
		return err
	}
	err = k.writeKubeconfig(n.Dir, p.server, token)
	if p.secret != "" {
		err = errors.Join(err, ns.Delete(ctx, secrets, p.secret))
	}
	p.secret = secret.Metadata.Name
	return err
}

// Objects are the names of the cluster's objects: Patroni's leader, config, sync and failover, and
// the record.
func (k *Kubernetes) Objects() []string {
	scope := k.c.Scope
	leader := scope + "-leader"
	if k.c.Kind == EndpointsStore {
		leader = scope
	}
	return []string{leader, scope + "-config", scope + "-sync", scope + "-failover", scope + "-tanist"}
}
