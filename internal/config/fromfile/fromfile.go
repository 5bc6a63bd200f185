// Package fromfile carries what a configuration file knows about its cluster to package operate,
// which links neither the reader of such files nor a DCS client.
package fromfile

import (
	"context"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
)

// Facts is zero for a program that has no file.
type Facts struct {
	// Parse reads a dynamic configuration beside the file's own settings.
	Parse        ha.Parse
	HealthChecks haproxy.Checks // for members whose REST API has TLS
	Secret       string         // tls.secret
	NotJoinable  error          // why join tokens cannot work
	Scope        string
	Etcd         Etcd // nil unless it is embedded
}

// Etcd is the etcd that is embedded in the agents of Facts.Scope.
type Etcd interface {
	// Health reports by name whether each member is healthy.
	Health(ctx context.Context) (map[string]bool, error)
	RemoveIfMember(ctx context.Context, cluster, name string) (wasMember bool, err error)
	// UpdateAddress acts on the member on this host. With isVoteNeeded, it has changed nothing.
	UpdateAddress(ctx context.Context, isOnlyCopy bool) (isVoteNeeded bool, err error)
}
