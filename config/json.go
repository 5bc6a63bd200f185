package config

import "fmt"

// JSON turns a YAML mapping into a dynamic configuration: JSON with the keys in their order, and
// the values as Patroni reads them (on is true). JSON is YAML, too. source names the text in
// errors.
func JSON(source string, text []byte) ([]byte, error) {
	t, _, err := readYAML(source, text)
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	return t.OrderedJSON(nil, t.Values), nil
}
