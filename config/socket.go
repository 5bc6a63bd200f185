package config

import (
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/postgres"
)

// warnSocketInDataDir warns about a Unix socket in the data directory. pg_rewind treats its
// source's socket as a file, and fails to read it after it has begun to change the target.
func (c *Config) warnSocketInDataDir(s postgres.Settings, report *document.Report) {
	if !s.UsePgRewind || c.PostgreSQL.DataDir == "" {
		return
	}
	for entry := range strings.SplitSeq(s.Parameter(postgres.RolePrimary, "unix_socket_directories"), ",") {
		entry = strings.Trim(strings.TrimSpace(entry), `"`)
		folder := entry
		if !filepath.IsAbs(folder) {
			folder = filepath.Join(c.PostgreSQL.DataDir, folder)
		}
		if entry != "" && entry[0] != '@' && files.IsInside(c.PostgreSQL.DataDir, folder) {
			report.Notice("unix_socket_directories: %q is in the data directory, so pg_rewind of PostgreSQL 15 and "+
				"later fails, and a former leader must be cloned again (hint: on all members, name a directory "+
				"outside of it, such as /var/run/postgresql)", entry)
			return
		}
	}
}
