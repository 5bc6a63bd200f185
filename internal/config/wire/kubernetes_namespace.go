package wire

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs/kubernetes"
)

const (
	defaultNamespace = "default"
	// namespaceTimeout bounds the one request that looks for a cluster there.
	namespaceTimeout = 10 * time.Second
)

// podNamespace is the namespace of the pod that this process runs in, or empty.
func podNamespace() string {
	name, _ := os.ReadFile("/var/run/secrets/kubernetes.io/serviceaccount/namespace") // outside a pod there is none
	return strings.TrimSpace(string(name))
}

// chooseNamespace decides between c.Namespace, which is the file's top-level key, and "default",
// where release 0.3.0 kept the cluster of such a file. own is the result of podNamespace. A member
// in a pod asks nobody, as it must start while the API server is away.
func chooseNamespace(c kubernetes.Config, own string) (string, error) {
	isMember := c.Name != ""
	switch {
	case isMember && own == defaultNamespace:
		return defaultNamespace, nil
	case isMember && own != "", own == c.Namespace:
		return c.Namespace, nil
	}
	exists, err := existsInDefault(c)
	if err != nil {
		return "", fmt.Errorf("look for the cluster in the namespace default: %w (hint: set kubernetes.namespace)", err)
	}
	if exists {
		return defaultNamespace, nil
	}
	return c.Namespace, nil
}

// existsInDefault reports whether "default" has the object with the keys of the cluster, or of any
// cluster with its labels if c has no scope.
func existsInDefault(c kubernetes.Config) (bool, error) {
	resource, selector := "configmaps", []string{c.ScopeLabel}
	if c.UseEndpoints {
		resource = "endpoints"
	}
	if c.Scope != "" {
		selector[0] += "=" + c.Scope
	}
	for name, value := range c.Labels {
		selector = append(selector, name+"="+value)
	}
	ctx, cancel := context.WithTimeout(context.Background(), namespaceTimeout)
	defer cancel()
	address := c.URL + "/api/v1/namespaces/default/" + resource +
		"?labelSelector=" + url.QueryEscape(strings.Join(selector, ","))
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return false, err
	}
	response, err := c.Client.Do(request)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusForbidden { // these credentials cannot have used it
		return false, nil
	}
	if response.StatusCode != http.StatusOK {
		return false, fmt.Errorf("the API server answers %s", response.Status)
	}
	type object struct{ Metadata struct{ Name string } }
	var list struct{ Items []object }
	if err := json.NewDecoder(response.Body).Decode(&list); err != nil {
		return false, fmt.Errorf("read the answer: %w", err)
	}
	isRecord := func(o object) bool { return strings.HasSuffix(o.Metadata.Name, "-tanist") }
	return slices.ContainsFunc(list.Items, isRecord), nil
}
