//go:build linux

// Package calm keeps the import path of an earlier release working.
//
// Deprecated: Use Group("calm") of package campaigns/accidents.
package calm

import (
	"context"
	"io"

	"github.com/tanist-ha/tanist/campaigns/accidents"
)

// Run calls accidents.Group("calm").
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return accidents.Group("calm")(ctx, args, out, errOut)
}
