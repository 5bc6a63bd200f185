package yamlfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/log/printable"
)

// The library writes YAML 1.2. All that may be read again as a configuration is written by the
// functions below instead, so that Read returns the same values.

// Node converts nil, a string, a number, a boolean or a list of strings.
func Node(value any) *yaml.Node {
	switch v := value.(type) {
	case string:
		return textNode(v)
	case []string:
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, item := range v {
			list.Content = append(list.Content, textNode(item))
		}
		return list
	case json.Number:
		return numberNode(string(v))
	case float64:
		if raw, err := json.Marshal(json.Number(document.Text(v))); err == nil { // not infinity or NaN
			return numberNode(string(raw))
		}
	}
	n := &yaml.Node{}
	_ = n.Encode(value) // it cannot fail for the remaining types
	return n
}

// reservedWords have a meaning in YAML 1.1, although PlainScalar takes them for text.
var reservedWords = []string{"<<", "=", "y", "Y", "n", "N"}

// textNode quotes what YAML 1.1 would read as another type, such as on or 12:30, and what the
// library would garble in a block of lines.
func textNode(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	_, isText := PlainScalar(text).(string)
	isInvisible := func(c rune) bool { return c != '\n' && !strconv.IsPrint(c) }
	isIndentedBlock := strings.Contains(text, "\n") && strings.TrimLeft(text, " \n") != text
	if !isText || slices.Contains(reservedWords, text) || isIndentedBlock || strings.ContainsFunc(text, isInvisible) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// numberNode takes a number of JSON. In YAML 1.1, an exponent needs a decimal point and a sign.
func numberNode(text string) *yaml.Node {
	if f, err := strconv.ParseFloat(text, 64); err == nil && strings.ContainsAny(text, "eE") {
		digits, exponent, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
		if !strings.Contains(digits, ".") {
			digits += ".0"
		}
		text = digits + "e" + exponent
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: text}
}

// Scalar returns the value that Read gives to a result of Node. It is nil for a mapping or a list.
func Scalar(n *yaml.Node) any {
	switch {
	case n.Kind != yaml.ScalarNode:
		return nil
	case n.Tag == "!!str":
		return n.Value
	}
	return PlainScalar(n.Value)
}

// FromJSON converts a JSON document, and keeps the order of its keys.
func FromJSON(raw []byte) (*yaml.Node, error) {
	if err := json.Unmarshal(raw, new(json.RawMessage)); err != nil {
		return nil, err
	}
	in := json.NewDecoder(bytes.NewReader(raw))
	in.UseNumber()
	return nextNode(in)
}

func nextNode(in *json.Decoder) (*yaml.Node, error) {
	token, err := in.Token()
	bracket, isBracket := token.(json.Delim)
	if err != nil || !isBracket {
		return Node(token), err
	}
	n := &yaml.Node{Kind: yaml.SequenceNode}
	if bracket == '{' {
		n.Kind = yaml.MappingNode
	}
	for in.More() {
		child, err := nextNode(in)
		if err != nil {
			return nil, err
		}
		n.Content = append(n.Content, child)
	}
	_, err = in.Token() // the closing bracket
	return n, err
}

// Comment returns text as a comment of one line. A line break in text would begin a value.
func Comment(text string) string { return "# " + printable.Line(text) }

// Write returns the text of a document.
func Write(root *yaml.Node) ([]byte, error) {
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := errors.Join(e.Encode(root), e.Close()); err != nil {
		return nil, fmt.Errorf("write the configuration as YAML: %w", err)
	}
	return b.Bytes(), nil
}
