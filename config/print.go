package config

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/internal/output/redact"
)

// YAML is what the sources say together, without defaults. Stars stand for secrets, also for those
// that a command, a connection string or a line of pg_hba names as such.
func (c *Config) YAML() ([]byte, error) {
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := e.Encode(c.node(nil, c.tree.Values)); err != nil {
		return nil, fmt.Errorf("write the configuration as YAML: %w", err)
	}
	return b.Bytes(), nil
}

// node is the value at path.
func (c *Config) node(path []string, v any) *yaml.Node {
	at := func(key string) []string { return append(slices.Clone(path), key) }
	switch v := v.(type) {
	case map[string]any:
		n := &yaml.Node{Kind: yaml.MappingNode}
		for _, k := range c.tree.Ordered(path, v) {
			n.Content = append(n.Content, leaf(k), c.node(at(k), v[k]))
		}
		return n
	case []any:
		n := &yaml.Node{Kind: yaml.SequenceNode}
		for i, item := range v {
			n.Content = append(n.Content, c.node(at(document.Item(i)), item))
		}
		return n
	case nil:
		return leaf(nil)
	}
	text, isText := v.(string)
	switch scheme, _, isURL := strings.Cut(text, "://"); {
	case secretAt(path):
		return leaf(redact.Stars)
	case isURL && !strings.ContainsAny(scheme, " ="):
		return leaf(redact.Address(text))
	case isText:
		return leaf(redact.Text(text))
	}
	return leaf(v)
}

// plainLoginKeys stand beside passwords, and hold none.
var plainLoginKeys = []string{"username", "sslcert", "sslkey", "sslrootcert", "sslcrl", "sslcrldir"}

// secretAt reports whether the whole value at path is a secret. It hides less than an error message
// does, which must expect a value in the wrong place.
func secretAt(path []string) bool {
	if len(path) < 2 {
		return document.Hidden(path)
	}
	section, key := path[len(path)-2], path[len(path)-1]
	switch {
	case strings.HasPrefix(section, "parameters"), section == "recovery_conf":
		return redact.SecretName(key)
	case strings.HasPrefix(section, "pg_hba"), slices.Contains(plainLoginKeys, key):
		return false
	}
	return document.Hidden(path) || redact.SecretName(key)
}

func leaf(v any) *yaml.Node {
	n := &yaml.Node{}
	_ = n.Encode(v) // what was read as a scalar can be written
	return n
}
