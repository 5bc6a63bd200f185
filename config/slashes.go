package config

import (
	"bytes"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Between double quotes, Patroni reads \/ as a slash, and the library refuses it. Only the library
// knows where quotes are. So each \/ becomes an escape that it knows, with a mark, and where that
// was not read as an escape, the slash is put back.

// slashMark is a character for private use.
const slashMark = "\U0010FFF0"

func markSlashes(data []byte) []byte {
	return bytes.ReplaceAll(data, []byte(`\/`), []byte(`\x2f`+slashMark))
}

var withoutSlashMarks = strings.NewReplacer("x2f"+slashMark, "/", "/"+slashMark, "/")

func unmarkSlashes(n *yaml.Node) {
	n.Value = withoutSlashMarks.Replace(n.Value)
	for _, child := range n.Content {
		unmarkSlashes(child)
	}
}
