//go:build linux

// Package recipes keeps the import path of an earlier release working.
//
// Deprecated: Use RunRecipes of package bench/route.
package recipes

import (
	"context"
	"io"

	"github.com/tanist-ha/tanist/bench/route"
)

// Run calls route.RunRecipes.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return route.RunRecipes(ctx, args, out, errOut)
}
