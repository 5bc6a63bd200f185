package wire

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
)

// Legacy checks whether Patroni keeps a cluster of cfg's scope where b cannot see it: with the
// section etcd, Patroni uses version 2 of etcd's protocol. details describes the responses of the
// endpoints. For any other section the result is LegacyAbsent, without a request.
func Legacy(ctx context.Context, cfg *config.Config, b dcs.Backend) (legacy etcd3.Legacy, details string) {
	store, ok := b.(*etcd3.Backend)
	if !ok || cfg.Etcd3 == nil || cfg.Etcd3.Section != "etcd" {
		return etcd3.LegacyAbsent, ""
	}
	legacy, answers, err := store.AskLegacy(ctx, dcs.Prefix(cfg.Namespace, cfg.Scope))
	if err != nil {
		return legacy, err.Error()
	}
	texts := make([]string, len(answers))
	for i, a := range answers {
		texts[i] = a.Endpoint + ": " + a.Text
	}
	return legacy, strings.Join(texts, "; ")
}

// LegacyError is the refusal to touch a cluster that Patroni keeps in version 2 of etcd.
type LegacyError struct{ Scope, Folder string }

// FoundLegacy is the error for the cluster of cfg.
func FoundLegacy(cfg *config.Config) *LegacyError {
	return &LegacyError{cfg.Scope, strings.TrimSuffix(dcs.Prefix(cfg.Namespace, cfg.Scope), "/")}
}

func (e *LegacyError) Error() string {
	return fmt.Sprintf(
		"cluster %s is a Patroni cluster in the etcd v2 keyspace (%s), which is not visible from v3: there would be "+
			"two primaries (split brain)",
		e.Scope,
		e.Folder,
	)
}

// Hint returns the fix.
func (e *LegacyError) Hint() string {
	return "stop Patroni on all members; then rename the section etcd to etcd3, " +
		"or remove the old keys with patronictl remove " + e.Scope
}

// etcdV2CheckTimeout bounds the check of the v2 keyspace, which waits for each endpoint.
const etcdV2CheckTimeout = 2 * time.Second

// RefuseLegacy fails if Patroni keeps the cluster in the v2 keyspace. Otherwise a client would show
// an empty cluster, or write to it.
func RefuseLegacy(ctx context.Context, cfg config.Config, scope string, b dcs.Backend) error {
	ctx, cancel := context.WithTimeout(ctx, etcdV2CheckTimeout)
	defer cancel()
	cfg.Scope = scope
	if legacy, _ := Legacy(ctx, &cfg, b); legacy == etcd3.LegacyFound {
		return FoundLegacy(&cfg)
	}
	return nil
}
