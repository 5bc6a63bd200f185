package yamlfile

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/config/document"
)

// yamlVersionDirective matches the YAML version at the head of a document. Patroni reads 1.2 like
// 1.1, but the library refuses it.
var yamlVersionDirective = regexp.MustCompile(`\A((?:\x{FEFF})?(?:[ \t]*(?:#[^\n]*)?\r?\n)*%YAML[ \t]+1\.)[0-9]+`)

// checkEncoding prepares data for the YAML library. It accepts UTF-8, and UTF-16 with a byte-order
// mark.
func checkEncoding(data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff")) {
		if isUTF32 := bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")); !isUTF32 {
			return data, nil
		}
	}
	data = yamlVersionDirective.ReplaceAll(data, []byte("${1}1"))
	for at, line := 0, 1; at < len(data); {
		c, size := utf8.DecodeRune(data[at:])
		switch {
		case c == '\n':
			line++
		case c == 0, c == utf8.RuneError && size == 1: // zero bytes are typical of UTF-16 and UTF-32
			return nil, &document.Error{
				Line: line, What: "not UTF-8", Hint: "save the file as UTF-8",
			}
		case c < ' ' && c != '\t' && c != '\r', c == 0x7f:
			what := fmt.Sprintf("holds the control character U+%04X", c)
			return nil, &document.Error{Line: line, What: what, Hint: "remove it"}
		}
		at += size
	}
	return data, nil
}

// Between double quotes, Patroni reads \/ as a slash, but the YAML library refuses it. Only the
// library knows where the quotes are. So each \/ is replaced by a marked escape that the library
// accepts. If the library did not read it as an escape, the original is restored afterwards.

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
