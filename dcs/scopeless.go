package dcs

import (
	"context"
	"errors"
	"time"
)

// scopelessBackend rejects all requests of a client without a scope. Such a client would mistake
// the keys of all clusters for those of one.
type scopelessBackend struct{ Backend }

var errScopeless = errors.New("Options.Scope of the client is empty: it is the cluster's name")

func (scopelessBackend) Read(context.Context, string) (Snapshot, error) {
	return Snapshot{}, errScopeless
}

func (scopelessBackend) Apply(context.Context, Txn) (Applied, error) { return Applied{}, errScopeless }

func (scopelessBackend) OpenSession(context.Context, time.Duration) (Session, error) {
	return nil, errScopeless
}

func (scopelessBackend) Watch(context.Context, string) (<-chan Hint, error) { return nil, errScopeless }
