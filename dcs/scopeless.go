package dcs

import (
	"context"
	"errors"
	"time"
)

// scopeless is the store of a client that was given no scope: the keys of all clusters would be
// taken for those of one.
type scopeless struct{ Backend }

var errScopeless = errors.New("Options.Scope of the client is empty: it is the cluster's name")

func (scopeless) Read(context.Context, string) (Snapshot, error) { return Snapshot{}, errScopeless }

func (scopeless) Apply(context.Context, Txn) (Applied, error) { return Applied{}, errScopeless }

func (scopeless) OpenSession(context.Context, time.Duration) (Session, error) {
	return nil, errScopeless
}

func (scopeless) Watch(context.Context, string) (<-chan Hint, error) { return nil, errScopeless }
