package config

import (
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/config/document"
)

// readDirectory reads the path of a directory. As in Patroni, a relative path is resolved against
// the working directory.
func readDirectory(s *document.Section, key string) string {
	text := s.Text(key, "")
	if what := document.DescribeInvisible(text); what != "" {
		s.Reader.Warn(s.At(key), "contains "+what+": the path is not what it appears to be",
			"retype the path, unless the directory really has this name")
	}
	if text == "" || filepath.IsAbs(text) {
		return text
	}
	whole, err := filepath.Abs(text)
	if err != nil {
		s.Reader.Fail(s.At(key), "is not absolute, and the current directory is not known: "+osErrorText(err),
			"begin it with /")
		return text
	}
	s.Reader.Warn(s.At(key), "is relative to the directory in which the agent is started: "+whole+" is used",
		"begin it with /")
	return whole
}
