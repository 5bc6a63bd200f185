package config

import (
	"bytes"
	"fmt"
	"regexp"
	"unicode/utf8"
)

// laterYAML finds the version of YAML at the head of a document. Patroni reads 1.2 as it reads 1.1,
// and the library refuses it.
var laterYAML = regexp.MustCompile(`\A((?:\x{FEFF})?(?:[ \t]*(?:#[^\n]*)?\r?\n)*%YAML[ \t]+1\.)[0-9]+`)

// readable prepares data for the YAML library. It accepts UTF-8, and UTF-16 with a byte-order mark.
func readable(data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff")) {
		if isUTF32 := bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")); !isUTF32 {
			return data, nil
		}
	}
	data = laterYAML.ReplaceAll(data, []byte("${1}1"))
	for at, line := 0, 1; at < len(data); {
		c, size := utf8.DecodeRune(data[at:])
		switch {
		case c == '\n':
			line++
		case c == 0, c == utf8.RuneError && size == 1: // zero bytes are typical of UTF-16 and UTF-32
			return nil, &Error{Where: Where{Line: line}, What: "not UTF-8", Hint: "save the file as UTF-8"}
		case c < ' ' && c != '\t' && c != '\r', c == 0x7f:
			what := fmt.Sprintf("holds the control character U+%04X", c)
			return nil, &Error{Where: Where{Line: line}, What: what, Hint: "remove it"}
		}
		at += size
	}
	return data, nil
}
