//go:build linux

// Package explain keeps the import path of an earlier release working.
//
// Deprecated: Use Group("explain") of package campaigns/accidents.
package explain

import (
	"context"
	"io"

	"github.com/tanist-ha/tanist/campaigns/accidents"
)

// Run calls accidents.Group("explain").
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return accidents.Group("explain")(ctx, args, out, errOut)
}
