package document

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
)

// jsonString matches a string of a JSON document, including the colon if it is a key.
var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"(?:\s*:)?`)

// JSONAsYAML rewrites a JSON document so that a YAML parser gets the same values on the same lines.
// YAML parsers refuse \/, surrogate pairs, some characters, tabs and long keys. Data that is not
// JSON is returned unchanged.
func JSONAsYAML(data []byte) []byte {
	if !json.Valid(data) {
		return data
	}
	data = bytes.ReplaceAll(data, []byte("\t"), []byte(" ")) // tabs inside strings are escaped
	return jsonString.ReplaceAllFunc(data, func(found []byte) []byte {
		end := bytes.LastIndexByte(found, '"') + 1
		var text string
		if json.Unmarshal(found[:end], &text) != nil {
			return found
		}
		var out []byte
		if end < len(found) {
			out = []byte("? ") // an explicit key has no length limit
		}
		return append(strconv.AppendQuoteToASCII(out, text), found[end:]...)
	})
}
