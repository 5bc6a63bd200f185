package ha

import (
	"context"
	"errors"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// faultOf classifies err by the errors of package dcs. A context that ended leaves the outcome
// unknown.
func faultOf(err error) *Fault {
	if err == nil {
		return nil
	}
	f := &Fault{Kind: FaultOther, Text: err.Error()}
	switch {
	case errors.Is(err, postgres.ErrRefused):
		f.Kind = FaultRefused
	case errors.Is(err, dcs.ErrSessionLost):
		f.Kind = FaultSessionLost
	case errors.Is(err, dcs.ErrConflict):
		f.Kind = FaultConflict
	case errors.Is(err, dcs.ErrUnknown), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		f.Kind = FaultUnknown
	case errors.Is(err, dcs.ErrUnavailable):
		f.Kind = FaultUnavailable
	}
	return f
}
