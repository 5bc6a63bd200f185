package config

import (
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/input/document"
)

// readDirectory reads the path of a directory. As in Patroni, a relative path is resolved against
// the working directory.
func readDirectory(s *document.Section, key string) string {
	text := s.Text(key, "")
	if what := document.DescribeInvisible(text); what != "" {
		s.Reader.Warn(s.At(key), "holds "+what+": this is not the folder that it looks like",
			"retype the path, unless the folder really has this name")
	}
	if text == "" || filepath.IsAbs(text) {
		return text
	}
	whole, err := filepath.Abs(text)
	if err != nil {
		s.Reader.Fail(s.At(key), "is not absolute, and the current folder is not known: "+osErrorText(err),
			"begin it with /")
		return text
	}
	s.Reader.Warn(s.At(key), "is relative to the folder in which the agent is started: "+whole+" is used",
		"begin it with /")
	return whole
}
