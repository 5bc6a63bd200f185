package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/files"
)

// Limits of a document. Real configurations are far below them. They stop files that refer to
// themselves.
const (
	maxDepth  = 64
	maxValues = 50_000
	maxBytes  = 2 * files.Text // of all keys and values, with aliases expanded
)

// yamlReader converts the nodes of one document to a tree. It uses nodes instead of decoded values,
// because nodes know their lines, and because the library decodes YAML 1.2 while Patroni reads 1.1.
type yamlReader struct {
	tree       *document.Tree
	errs       []error
	warnings   []document.Warning
	valueCount int
	byteCount  int
	tooBig     bool
}

// Read reads one document whose top level is a mapping.
func Read(source string, data []byte) (*document.Tree, []document.Warning, error) {
	r := &yamlReader{tree: document.NewTree(source)}
	root, err := parseYAML(data)
	if err != nil {
		return nil, nil, syntaxError(source, data, err)
	}
	if root == nil || root.Kind != yaml.MappingNode {
		what := "the file is empty"
		line := 0
		if root != nil {
			what, line = "the top level is not a mapping but "+describeNode(root), root.Line
		}
		return nil, nil, &document.Error{
			Source: source, Line: line,
			What: what,
			Hint: "write `key: value` pairs, for example `scope: mycluster`",
		}
	}
	v, _ := r.readValue(root, nil, 0)
	if m, ok := v.(map[string]any); ok {
		r.tree.Values = m
	}
	if len(r.errs) > 0 {
		return nil, r.warnings, errors.Join(r.errs...)
	}
	return r.tree, r.warnings, nil
}

// LacksKey reports whether data is YAML that does not have key at its top level. It does not read
// the values, so it also accepts a text that Read refuses for being empty, or for a tag.
func LacksKey(data []byte, key string) bool {
	root, err := parseYAML(data)
	if err != nil || root == nil {
		return err == nil
	}
	var values map[string]yaml.Node
	err = root.Decode(&values)
	_, found := values[key]
	return err == nil && !found
}

// parseYAML returns the root node of the only document, nil if there is none.
func parseYAML(data []byte) (root *yaml.Node, err error) {
	defer func() {
		if p := recover(); p != nil {
			root, err = nil, fmt.Errorf("yaml: cannot be read: %v", p)
		}
	}()
	if utf8.Valid(data) { // else readable refuses it, or it is UTF-16
		data = document.JSONAsYAML(data)
	}
	if data, err = checkEncoding(data); err != nil {
		return nil, err
	}
	dec := yaml.NewDecoder(bytes.NewReader(markSlashes(data)))
	var doc, second yaml.Node
	if err := dec.Decode(&doc); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		return nil, err
	}
	if err := dec.Decode(&second); !errors.Is(err, io.EOF) {
		if err != nil {
			return nil, err
		}
		return nil, &document.Error{
			Line: second.Line,
			What: "a second document begins here, and only one is read",
			Hint: "remove the line `---`, or what follows it",
		}
	}
	if doc.Kind != yaml.DocumentNode || len(doc.Content) == 0 {
		return nil, nil
	}
	root = doc.Content[0]
	unmarkSlashes(root)
	if root.Kind == yaml.ScalarNode && root.Tag == "!!null" && root.Value == "" {
		return nil, nil
	}
	return root, nil
}

var (
	yamlLine   = regexp.MustCompile(`^(?:yaml: )?(?:line (\d+): )?(?s:(.*))$`)
	yamlAnchor = regexp.MustCompile(`anchor '(.*)'`)
)

// syntaxError makes a message of the library's error. It quotes nothing of the file.
func syntaxError(source string, data []byte, err error) error {
	if own, ok := errors.AsType[*document.Error](err); ok {
		own.Source = source
		return own
	}
	if anchor := yamlAnchor.FindStringSubmatch(err.Error()); anchor != nil {
		before, _, _ := bytes.Cut(data, []byte("*"+anchor[1]))
		return &document.Error{
			Source: source, Line: 1 + bytes.Count(before, []byte("\n")),
			What: "a value begins with *, which YAML reads as an alias",
			Hint: "put the text in quotes",
		}
	}
	m, line := yamlLine.FindStringSubmatch(err.Error()), lineOfMistake(data, err)
	if what := invisibleCharNear(data, line); what != "" {
		return &document.Error{
			Source: source, Line: line,
			What: "not YAML: " + m[2],
			Hint: "that line or the one before holds " + what +
				", as text from a web page does: retype it",
		}
	}
	return &document.Error{
		Source: source, Line: line,
		What: "not YAML: " + m[2],
		Hint: "look for a tab, a missing space after a " +
			"colon, or an open quote at that line or the one before",
	}
}

// lineOfMistake returns the first line with which the text has the syntax error err. The library
// names the line near which the enclosing mapping, list or text begins, which may be far above.
func lineOfMistake(data []byte, err error) int {
	if !utf8.Valid(data) { // UTF-16 cannot be cut at a byte
		return reportedLine(err)
	}
	lines := slices.Collect(bytes.Lines(data))
	// Brackets that are only cut off would cause the same error. After a comma it is another.
	end := ""
	if strings.Contains(err.Error(), "expected ','") {
		end = ","
	}
	errorOfFirst := func(n int) error {
		_, err := parseYAML(append(bytes.Join(lines[:n], nil), end...))
		return err
	}
	line := sort.Search(len(lines), func(n int) bool {
		got := errorOfFirst(n)
		return got != nil && got.Error() == err.Error()
	})
	// A quote that was left open ends at the next one, and only what follows that is wrong.
	if before := errorOfFirst(max(line-1, 0)); before != nil && strings.HasSuffix(before.Error(), "end of stream") {
		return reportedLine(before)
	}
	return line
}

// reportedLine is the line that an error of the library names, or 0.
func reportedLine(err error) int {
	line, _ := strconv.Atoi(yamlLine.FindStringSubmatch(err.Error())[1])
	return line
}

// invisibleCharNear names an invisible character in the given line or the one before, if there is
// one. It skips tabs, which the usual hint covers.
func invisibleCharNear(data []byte, line int) string {
	lines := strings.Split(strings.NewReplacer("\r", "", "\t", "").Replace(string(data)), "\n")
	for _, n := range []int{line - 1, line - 2} {
		if n >= 0 && n < len(lines) {
			if what := document.DescribeInvisible(lines[n]); what != "" {
				return what
			}
		}
	}
	return ""
}

func describeNode(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	case yaml.AliasNode:
		return "an alias"
	}
	return "text"
}

func (r *yamlReader) fail(n *yaml.Node, path []string, what, hint string) {
	r.errs = append(r.errs, &document.Error{Where: r.where(n, path), What: what, Hint: hint})
}

func (r *yamlReader) where(n *yaml.Node, path []string) document.Where {
	return document.Where{Source: r.tree.Source, Line: n.Line, Key: document.ShowPath(path)}
}

func (r *yamlReader) warn(n *yaml.Node, path []string, what, hint string) {
	r.warnings = append(r.warnings, document.Warning{Where: r.where(n, path), What: what, Hint: hint})
}

// ignore warns that a value is not in force.
func (r *yamlReader) ignore(n *yaml.Node, path []string, what, hint string) {
	r.warnings = append(r.warnings, document.Warning{Where: r.where(n, path), What: what, Hint: hint, Ignored: true})
}

// readValue reads a node; ok is false when an error was noted instead.
func (r *yamlReader) readValue(n *yaml.Node, path []string, depth int) (v any, ok bool) {
	r.valueCount++
	r.byteCount += len(n.Value)
	if len(path) > 0 {
		r.byteCount += len(path[len(path)-1])
	}
	if depth > maxDepth || r.valueCount > maxValues || r.byteCount > maxBytes {
		if !r.tooBig {
			r.tooBig = true
			r.fail(n, path, "too deep or too large, perhaps an alias that contains itself", "")
		}
		return nil, false
	}
	switch n.Kind {
	case yaml.AliasNode:
		return r.readValue(n.Alias, path, depth+1)
	case yaml.MappingNode:
		return r.readMapping(n, path, depth)
	case yaml.SequenceNode:
		if !r.checkTag(n, path, "!!seq") {
			return nil, false
		}
		list := make([]any, 0, len(n.Content))
		for i, c := range n.Content {
			e, _ := r.readValue(c, append(path[:len(path):len(path)], document.Item(i)), depth+1)
			list = append(list, e)
		}
		r.recordPlace(n, path)
		return list, true
	default:
		v, ok := r.readScalar(n, path)
		r.recordPlace(n, path)
		return v, ok
	}
}

// recordPlace records where the value at path was written. readMapping records the lines of keys.
func (r *yamlReader) recordPlace(n *yaml.Node, path []string) {
	key := document.JoinPath(path)
	p := document.Place{Source: r.tree.Source, Line: n.Line, Seq: len(r.tree.Places)}
	if old, seen := r.tree.Places[key]; seen {
		p.Seq, p.Line = old.Seq, old.Line
	}
	if n.Kind == yaml.ScalarNode {
		p.Raw, p.Plain, p.Line = n.Value, n.Style&^yaml.FlowStyle == 0, n.Line
	}
	r.tree.Places[key] = p
}

// checkTag accepts a node that has no explicit tag, or the allowed one.
func (r *yamlReader) checkTag(n *yaml.Node, path []string, allowed string) bool {
	if n.Style&yaml.TaggedStyle == 0 || n.ShortTag() == allowed {
		return true
	}
	if document.MayBeSecret(path) {
		r.fail(n, path, "begins with !, which YAML reads as a tag", "put the text in quotes")
	} else {
		r.fail(n, path, "the tag "+n.Tag+" is not understood", "remove it, or put the text in quotes")
	}
	return false
}

func (r *yamlReader) readMapping(n *yaml.Node, path []string, depth int) (any, bool) {
	if !r.checkTag(n, path, "!!map") {
		return nil, false
	}
	r.recordPlace(n, path)
	m := map[string]any{}
	lines := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		if isMergeKey(n.Content[i]) {
			r.applyMergeKey(n.Content[i+1], path, depth, m)
		}
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, child := n.Content[i], n.Content[i+1]
		if isMergeKey(k) {
			continue
		}
		name, ok := r.readKey(k, path)
		if !ok {
			continue
		}
		isPlainFlowKey := n.Style&yaml.FlowStyle != 0 && k.Style&^yaml.FlowStyle == 0
		hasNoValue := child.Kind == yaml.ScalarNode && child.Value == ""
		if word, _, ok := strings.Cut(name, ":"); ok && isPlainFlowKey && hasNoValue {
			r.ignore(k, append(path[:len(path):len(path)], word), "has no value, because no space follows the colon",
				"write `key: value`")
			continue
		}
		sub := append(path[:len(path):len(path)], name)
		if first, twice := lines[name]; twice {
			r.ignore(k, sub, fmt.Sprintf("written a second time, first in line %d", first),
				"this one counts; remove the other")
		}
		lines[name] = k.Line
		if _, known := r.tree.Places[document.JoinPath(sub)]; !known {
			r.tree.Places[document.JoinPath(sub)] = document.Place{
				Source: r.tree.Source,
				Line:   k.Line,
				Seq:    len(r.tree.Places),
			}
		}
		m[name], _ = r.readValue(child, sub, depth+1)
	}
	return m, true
}

func isMergeKey(k *yaml.Node) bool {
	return k.Kind == yaml.ScalarNode && k.Value == "<<" && (k.Style == 0 || k.Tag == "!!merge")
}

// applyMergeKey copies the mappings that `<<` names into m. Earlier ones win. The mapping's own
// keys are read later, and win over all.
func (r *yamlReader) applyMergeKey(n *yaml.Node, path []string, depth int, m map[string]any) {
	sources := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		sources = n.Content
	}
	for _, source := range slices.Backward(sources) {
		v, ok := r.readValue(source, path, depth+1)
		from, isMap := v.(map[string]any)
		if ok && !isMap {
			r.fail(n, path, "`<<` requires a mapping", "")
		}
		maps.Copy(m, from)
	}
}

func (r *yamlReader) readKey(k *yaml.Node, path []string) (string, bool) {
	if k.Kind == yaml.AliasNode && k.Alias != nil {
		k = k.Alias
	}
	switch {
	case k.Kind != yaml.ScalarNode:
		r.fail(k, path, "a key is "+describeNode(k), "keys are words")
	case strings.ContainsAny(k.Value, document.Separator):
		r.fail(k, path, "a key contains a zero byte", "")
	default:
		return k.Value, true
	}
	return "", false
}

func (r *yamlReader) readScalar(n *yaml.Node, path []string) (any, bool) {
	if n.Anchor != "" && document.MayBeSecret(path) {
		r.warn(n, path, "begins with &, which YAML reads as an anchor", "put the text in quotes if it is part of it")
	}
	if n.Style&yaml.TaggedStyle != 0 {
		return r.taggedScalar(n, path)
	}
	if n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle|yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
		return n.Value, true
	}
	v := PlainScalar(n.Value)
	if _, text := v.(string); !text && isSexagesimal(n.Value) {
		what := fmt.Sprintf("%s is read as the number %s (base 60, as in YAML 1.1)", n.Value, document.Text(v))
		if document.MayBeSecret(path) {
			what = "is read as a base-60 number, as in YAML 1.1"
		}
		r.warn(n, path, what, "put it in quotes if it is text")
	}
	return v, true
}

func (r *yamlReader) taggedScalar(n *yaml.Node, path []string) (any, bool) {
	v := PlainScalar(n.Value)
	ok := false
	switch n.ShortTag() {
	case "!!str":
		return n.Value, true
	case "!!int":
		_, ok = v.(int64)
	case "!!float":
		if i, whole := v.(int64); whole {
			v = float64(i)
		}
		_, ok = v.(float64)
	case "!!bool":
		_, ok = v.(bool)
	case "!!null":
		v, ok = nil, true
	default:
		r.checkTag(n, path, "")
		return nil, false
	}
	if !ok {
		r.fail(n, path, "does not match its tag "+n.Tag, "remove the tag")
	}
	return v, ok
}
