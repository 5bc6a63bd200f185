//go:build linux

// Package faults keeps the import path of an earlier release working.
//
// Deprecated: Use package campaigns/faults.
package faults

import (
	"context"
	"io"

	"github.com/tanist-ha/tanist/campaigns/faults"
)

// Run calls faults.Run.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return faults.Run(ctx, args, out, errOut)
}
