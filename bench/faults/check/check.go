// Package check keeps the import path of an earlier release working.
//
// Deprecated: Use package campaigns/faults/check.
package check

import (
	"io"

	"github.com/tanist-ha/tanist/campaigns/faults/check"
)

// Run calls check.Run.
func Run(files []string, out, problems io.Writer) (code int) { return check.Run(files, out, problems) }
