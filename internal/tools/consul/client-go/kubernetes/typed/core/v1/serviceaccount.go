// Package v1 has the types of the real package that Consul names.
package v1

import (
	"context"

	api "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ServiceAccountsGetter is never implemented.
type ServiceAccountsGetter interface {
	ServiceAccounts(namespace string) interface {
		Get(context.Context, string, meta.GetOptions) (*api.ServiceAccount, error)
	}
}
