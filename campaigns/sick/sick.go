//go:build linux

// Package sick keeps the import path of an earlier release working.
//
// Deprecated: Use Group("sick") of package campaigns/accidents.
package sick

import (
	"context"
	"io"

	"github.com/tanist-ha/tanist/campaigns/accidents"
)

// Run calls accidents.Group("sick").
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return accidents.Group("sick")(ctx, args, out, errOut)
}
