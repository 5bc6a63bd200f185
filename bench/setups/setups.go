//go:build linux

// Package setups keeps the import path of an earlier release working.
//
// Deprecated: Use package campaigns/setups.
package setups

import (
	"context"
	"io"

	"github.com/tanist-ha/tanist/campaigns/setups"
)

// Run calls setups.Run.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return setups.Run(ctx, args, out, errOut)
}
