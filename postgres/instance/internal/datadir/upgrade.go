package datadir

import (
	"bytes"
	"os"
	"path/filepath"
)

// LastStartedByUpgrade reports whether the last server on the directory was the private one of
// pg_upgrade, which runs in binary upgrade mode. Each postmaster records its arguments. Nothing
// else shows an upgrade while pg_upgrade works on the new directory, or after it has copied.
func (d *Dir) LastStartedByUpgrade() bool {
	arguments, err := os.ReadFile(filepath.Join(d.Path, "postmaster.opts"))
	return err == nil && bytes.Contains(arguments, []byte(` "-b"`))
}
