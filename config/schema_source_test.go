package config

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
)

// This file computes schema.json. Names and descriptions come from keysPageSource, which other
// tests hold to the code. Types, bounds, choices and which sections are closed come from the
// validation itself: it is given sample values for each key, and its answers are written down.

// schemaNode is a JSON schema of draft 7, which most editors read.
type schemaNode struct {
	Dialect     string `json:"$schema,omitempty"`
	Comment     string `json:"$comment,omitempty"`
	Title       string `json:"title,omitempty"`
	Description string `json:"description,omitempty"`
	Deprecation string `json:"deprecationMessage,omitempty"` // an extension of editors

	Type         []string `json:"type,omitempty"`
	Default      any      `json:"default,omitempty"`
	Examples     []string `json:"examples,omitempty"`
	Pattern      string   `json:"pattern,omitempty"`
	PatternError string   `json:"patternErrorMessage,omitempty"` // an extension of editors
	Minimum      *int64   `json:"minimum,omitempty"`
	Maximum      *int64   `json:"maximum,omitempty"`

	Items      *schemaNode            `json:"items,omitempty"`
	Required   []string               `json:"required,omitempty"`
	AnyOf      []*schemaNode          `json:"anyOf,omitempty"`
	Properties map[string]*schemaNode `json:"properties,omitempty"`
	Others     any                    `json:"additionalProperties,omitempty"` // false, or a *schemaNode

	key describedKey
}

// schemaKeys returns the described keys under each path at which a file may have them.
func schemaKeys(t *testing.T) []describedKey {
	t.Helper()
	var all []describedKey
	for _, k := range describedKeys(t) {
		names := []string{k.name}
		switch section, rest, _ := strings.Cut(k.name, "."); {
		case strings.Contains(k.name, "ROLE"):
			names = nil
			for _, role := range []string{"superuser", "replication", "rewind"} {
				names = append(names, strings.Replace(k.name, "ROLE", role, 1))
			}
		case k.where() == "shared":
			names = []string{"bootstrap.dcs." + k.name}
		case k.where() == "both":
			names = append(names, "bootstrap.dcs."+k.name)
		case section == "etcd3":
			names = append(names, "etcd."+rest)
		case section == "zookeeper" && rest != "hosts":
			names = append(names, "exhibitor."+rest)
		}
		for _, k.name = range names {
			all = append(all, k)
		}
	}
	return all
}

func buildSchema(t *testing.T) *schemaNode {
	t.Helper()
	root := &schemaNode{
		Dialect: "http://json-schema.org/draft-07/schema#",
		Comment: "Generated: go test ./config -run TestSchemaIsCurrent -update",
		Title:   "The configuration file of a tanist member",
	}
	for _, k := range schemaKeys(t) {
		n := root
		for part := range strings.SplitSeq(k.name, ".") {
			if n.Properties == nil {
				n.Properties = map[string]*schemaNode{}
			}
			if n.Properties[part] == nil {
				n.Properties[part] = &schemaNode{}
			}
			n = n.Properties[part]
		}
		n.key = k
	}
	root.Type = []string{"object"}
	root.completeSection(prober{t: t})
	return root
}

var markdownLink = regexp.MustCompile(`\[([^]]*)]\([^)]*\)`)

func (n *schemaNode) complete(p prober) {
	n.Description = markdownLink.ReplaceAllString(n.key.description, "$1")
	if strings.HasPrefix(n.Description, "Use `") {
		n.Deprecation = n.Description
	}
	if value, ok := strings.CutPrefix(n.key.defaultValue, "`"); ok {
		n.Default = yamlfile.PlainScalar(strings.TrimSuffix(value, "`"))
	}
	words := n.findChoices(p)
	n.Type = p.types(words, func(v any) any { return v })
	n.findBounds(p)
	if slices.Contains(n.Type, "array") {
		if types := p.types(nil, func(v any) any { return []any{v} }); types != nil {
			n.Items = &schemaNode{Type: types}
		}
	}
	if n.Type != nil {
		n.Type = append(n.Type, "null") // it stands for a key that is absent
	}
	if n.Properties != nil {
		n.completeSection(p)
	}
}

func (n *schemaNode) completeSection(p prober) {
	if p.below("mistyped").doesNothing() {
		n.Others = false
	}
	for name, child := range n.Properties {
		if name != "NAME" && name != "METHOD" {
			child.complete(p.below(name))
			continue
		}
		delete(n.Properties, name)
		child.complete(p.below(chosenName))
		n.Others = child
		if name == "METHOD" { // without one of its keys, it is more likely a mistyped section
			for _, key := range document.SortedKeys(child.Properties) {
				child.AnyOf = append(child.AnyOf, &schemaNode{Required: []string{key}})
			}
		}
	}
}

var (
	quotedWord = regexp.MustCompile("`([a-zA-Z-]+)`")
	boundsText = regexp.MustCompile(`^(?:between|at least) (-?\d+)(?: and (\d+))?$`)
)

// findChoices restricts the text of a key that takes certain words or a number. It returns the
// words.
func (n *schemaNode) findChoices(p prober) []string {
	want := p.wanted("nonsense")
	if strings.HasPrefix(want, "a whole number") {
		n.Pattern, n.PatternError = `^\s*[-+]?[.0-9]`, "must be "+want
		return nil
	}
	list, isChoice := strings.CutPrefix(want, "one of ")
	if !isChoice && !strings.HasPrefix(want, "on") {
		return nil
	}
	for _, m := range quotedWord.FindAllStringSubmatch(n.key.valueType, -1) {
		n.Examples = append(n.Examples, m[1])
	}
	var words, patterns []string
	booleans := strings.Fields("on off true false yes no 1 0")
	for _, word := range slices.Concat(strings.Split(list, ", "), n.Examples, booleans) {
		if word = strings.ToLower(word); slices.Contains(words, word) || p.wanted(word) != "" {
			continue
		}
		words = append(words, word)
		if p.wanted(strings.ToUpper(word)) == "" { // JSON schema has no flag for that
			word = regexp.MustCompile("[a-z]").ReplaceAllStringFunc(word, func(c string) string {
				return "[" + c + strings.ToUpper(c) + "]"
			})
		}
		patterns = append(patterns, word)
	}
	n.Pattern, n.PatternError = "^("+strings.Join(patterns, "|")+")$", "must be "+want
	return words
}

func (n *schemaNode) findBounds(p prober) {
	if n.key.valueType == "file mode" {
		return // editors read YAML 1.2, in which 0644 is a decimal number
	}
	if n.Pattern != "" && p.wanted(1) == "" && strings.HasPrefix(p.wanted(2), "on") {
		n.Minimum, n.Maximum = new(int64(0)), new(int64(1))
	}
	m := boundsText.FindStringSubmatch(p.wanted(-1 << 40))
	if m == nil {
		return
	}
	if least, err := strconv.ParseInt(m[1], 10, 64); err == nil {
		n.Minimum = &least
	}
	if most, err := strconv.ParseInt(m[2], 10, 64); err == nil {
		n.Maximum = &most
	}
}

// chosenName stands for the name of a slot, a method, a user or a tag.
const chosenName = "chosen"

// prober asks the validation about one key.
type prober struct {
	t    *testing.T
	path []string
}

func (p prober) below(key string) prober { return prober{p.t, append(slices.Clone(p.path), key)} }

// file returns a file with the value at the key, and with what makes the validation read that key.
func (p prober) file(value any) map[string]any {
	file := map[string]any{"scope": "test"}
	section := file
	for i, part := range p.path[:len(p.path)-1] {
		next := map[string]any{}
		switch {
		case part == "standby_cluster":
			next["host"], next["port"] = "remote", 5432
		case part == "postgresql":
			next["create_replica_methods"] = []string{chosenName}
		case part == "bootstrap" && p.path[i+1] == chosenName:
			next["method"] = chosenName
		}
		section[part], section = next, next
	}
	section[p.path[len(p.path)-1]] = value
	return file
}

// messages returns all that --validate-config would say about the values of that file.
func (p prober) messages(value any) string {
	text, err := json.Marshal(p.file(value))
	if err != nil {
		p.t.Fatal(err)
	}
	cfg, warnings, err := Load(Options{Environ: []string{"PATRONI_CONFIGURATION=" + string(text)}})
	if cfg == nil {
		p.t.Fatalf("%s: %v", text, err)
	}
	settings, _ := cfg.Dynamic(nil) // Load has returned its error too
	return fmt.Sprint(err, warnings, settings.Notices)
}

// wanted returns what the key must be instead of value, or "" if the value is of the right kind.
func (p prober) wanted(value any) string {
	key := strings.Join(p.path, ".")
	messages := strings.ReplaceAll(p.messages(value), key+"[0]:", key+":")
	_, rest, refused := strings.Cut(messages, " "+key+": must be ")
	if !refused {
		return ""
	}
	want, _, _ := strings.Cut(rest, ", and is ")
	return want
}

func (p prober) doesNothing() bool {
	return regexp.MustCompile(`mistyped(: unknown key| does nothing)`).MatchString(p.messages("x"))
}

// types returns the JSON types of which a sample is accepted, or nil if all are. wrap may put the
// sample into a list.
func (p prober) types(words []string, wrap func(any) any) (accepted []string) {
	texts := []any{"x", "", "5", "100000000", "host:1", "user:password", "2030-01-01T00:00:00Z"}
	if words != nil {
		texts = []any{words[0]}
	}
	samples := map[string][]any{
		"object": {map[string]any{}}, "array": {[]any{}}, "boolean": {true, false}, "number": {1, 5, 1 << 25},
		"string": texts,
	}
	for _, name := range document.SortedKeys(samples) {
		if slices.ContainsFunc(samples[name], func(v any) bool { return p.wanted(wrap(v)) == "" }) {
			accepted = append(accepted, name)
		}
	}
	if len(accepted) == len(samples) {
		return nil
	}
	return accepted
}
