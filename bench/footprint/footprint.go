//go:build linux

// Package footprint keeps the import path of an earlier release working.
//
// Deprecated: Use RunFootprint of package bench/dcs.
package footprint

import (
	"context"
	"io"

	"github.com/tanist-ha/tanist/bench/dcs"
)

// Run calls dcs.RunFootprint.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return dcs.RunFootprint(ctx, args, out, errOut)
}
