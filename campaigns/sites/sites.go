//go:build linux

// Package sites keeps the import path of an earlier release working.
//
// Deprecated: Use Group("sites") of package campaigns/accidents.
package sites

import (
	"context"
	"io"

	"github.com/tanist-ha/tanist/campaigns/accidents"
)

// Run calls accidents.Group("sites").
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return accidents.Group("sites")(ctx, args, out, errOut)
}
