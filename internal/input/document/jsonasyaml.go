package document

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
)

// jsonText finds a string of a JSON document, with the colon that makes it a key.
var jsonText = regexp.MustCompile(`"(?:[^"\\]|\\.)*"(?:\s*:)?`)

// JSONAsYAML rewrites a JSON document so that a reader of YAML gets the same values, on the same
// lines. Such a reader refuses \/, surrogate pairs, some characters, tabs, and long keys. What is
// not JSON stays as it is.
func JSONAsYAML(data []byte) []byte {
	if !json.Valid(data) {
		return data
	}
	data = bytes.ReplaceAll(data, []byte("\t"), []byte(" ")) // inside of strings they are escaped
	return jsonText.ReplaceAllFunc(data, func(found []byte) []byte {
		end := bytes.LastIndexByte(found, '"') + 1
		var text string
		if json.Unmarshal(found[:end], &text) != nil {
			return found
		}
		var out []byte
		if end < len(found) {
			out = []byte("? ") // an explicit key has no limit of length
		}
		return append(strconv.AppendQuoteToASCII(out, text), found[end:]...)
	})
}
