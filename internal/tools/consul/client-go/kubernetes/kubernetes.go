// Package kubernetes stands in for the client with which Consul checks the tokens of pods. No test
// logs in that way, and the real client brings all APIs of Kubernetes, which are large.
package kubernetes

import (
	"errors"

	authentication "k8s.io/client-go/kubernetes/typed/authentication/v1"
	core "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
)

// Clientset is what Consul uses of the client.
type Clientset interface {
	AuthenticationV1() authentication.TokenReviewsGetter
	CoreV1() core.ServiceAccountsGetter
}

// NewForConfig fails.
func NewForConfig(*rest.Config) (Clientset, error) {
	return nil, errors.New("this server was built for tests: it has no client for Kubernetes")
}
