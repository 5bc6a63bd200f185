package disk

import (
	"io/fs"
	"log/slog"
	"os"
)

// MakeMissing creates a folder for files that last only while a server runs. A failure is logged,
// and it is left to the server whether it can do without.
func MakeMissing(folder string, mode fs.FileMode, log *slog.Logger) {
	if SurelyExists(folder) {
		return
	}
	if err := os.MkdirAll(folder, mode); err != nil {
		log.Warn("a directory that the server needs is missing, and could not be created", "error", err)
		return
	}
	log.Info("created a missing directory that the server needs", "folder", folder)
}
