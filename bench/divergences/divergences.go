//go:build linux

// Package divergences keeps the import path of an earlier release working.
//
// Deprecated: Use package campaigns/divergences.
package divergences

import (
	"context"
	"io"

	"github.com/tanist-ha/tanist/campaigns/divergences"
)

// Run calls divergences.Run.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return divergences.Run(ctx, args, out, errOut)
}
