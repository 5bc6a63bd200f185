package config

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
	"github.com/tanist-ha/tanist/internal/log/redact"
)

// YAML returns the merged sources, without defaults. Stars replace secrets, including those named
// in a command, a connection string or a line of pg_hba.
func (c *Config) YAML() ([]byte, error) {
	return yamlfile.Write(c.redactedNode(nil, c.tree.Values))
}

// Merged returns the merged sources of o as JSON, without defaults and with all secrets, for
// programs that write another file from them. The keys keep their order. Values are not checked.
func Merged(o Options) ([]byte, error) {
	t, _, err := readSources(o) // Load reports the warnings
	if err != nil {
		return nil, err
	}
	return t.OrderedJSON(nil, t.Values), nil
}

// redactedNode converts the value at path to YAML, without its secrets.
func (c *Config) redactedNode(path []string, v any) *yaml.Node {
	at := func(key string) []string { return append(slices.Clone(path), key) }
	switch v := v.(type) {
	case map[string]any:
		n := &yaml.Node{Kind: yaml.MappingNode}
		for _, k := range c.tree.Ordered(path, v) {
			n.Content = append(n.Content, yamlfile.Node(k), c.redactedNode(at(k), v[k]))
		}
		return n
	case []any:
		n := &yaml.Node{Kind: yaml.SequenceNode}
		for i, item := range v {
			n.Content = append(n.Content, c.redactedNode(at(document.Item(i)), item))
		}
		return n
	case nil:
		return yamlfile.Node(nil)
	}
	text, isText := v.(string)
	switch scheme, _, isURL := strings.Cut(text, "://"); {
	case isSecretPath(path):
		return yamlfile.Node(redact.Stars)
	case isURL && !strings.ContainsAny(scheme, " ="):
		return yamlfile.Node(redact.Address(text))
	case isText:
		return yamlfile.Node(redact.Text(text))
	}
	return yamlfile.Node(v)
}

// nonSecretLoginKeys appear next to passwords, but hold none.
var nonSecretLoginKeys = []string{"username", "sslcert", "sslkey", "sslrootcert", "sslcrl", "sslcrldir"}

// isSecretPath reports whether the whole value at path is a secret. It hides less than error
// messages do, because those must expect a secret in the wrong place.
func isSecretPath(path []string) bool {
	if len(path) < 2 {
		return document.MayBeSecret(path)
	}
	section, key := path[len(path)-2], path[len(path)-1]
	switch {
	case strings.HasPrefix(section, "parameters"), section == "recovery_conf":
		return redact.SecretName(key)
	case strings.HasPrefix(section, "pg_hba"), slices.Contains(nonSecretLoginKeys, key):
		return false
	}
	return document.MayBeSecret(path) || redact.SecretName(key)
}
