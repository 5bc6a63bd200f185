package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/hinted"
)

// parametersPath is where the parameters of PostgreSQL are.
const parametersPath = "postgresql.parameters."

// setValue sets one value, given as KEY=VALUE.
func setValue(raw []byte, within, pair string) ([]byte, error) {
	key, text, ok := strings.Cut(pair, "=")
	if key = strings.TrimSpace(key); !ok || key == "" {
		return nil, refuse("%q is not KEY=VALUE", pair)
	}
	if !utf8.ValidString(pair) {
		return nil, refuse("the value of %q is not UTF-8", key)
	}
	key = within + key
	path, patch, err := readAssignment(key, text)
	if err != nil {
		return nil, err
	}
	if string(patch) == "null" {
		path = pathToDelete(raw, path)
	}
	if path == nil {
		return raw, nil
	}
	for _, name := range slices.Backward(path) {
		if patch, err = json.Marshal(map[string]json.RawMessage{name: patch}); err != nil {
			return nil, fmt.Errorf("set %s: %w", key, err)
		}
	}
	raw, _, err = config.Patch(raw, patch)
	return raw, err
}

// readAssignment splits key at its dots, except in the name of a parameter, and reads the value.
func readAssignment(key, text string) (path []string, value json.RawMessage, err error) {
	if path = strings.SplitN(key, ".", 3); len(path) == 3 && document.HoldsParameters(path[:2]) {
		value, err = parameterValue(path[2], text)
		return path, value, err
	}
	// No YAML value begins with these characters, but cron expressions and wildcard names do.
	if trimmed := strings.TrimSpace(text); strings.IndexAny(trimmed, "*@%`") == 0 {
		value, err = json.Marshal(trimmed)
	} else if value, err = yamlValue(key, text); err != nil {
		err = hinted.Wrap(err, `the value is read as YAML, so put a text in quotes: -s 'KEY="TEXT"'`)
	}
	return strings.Split(key, "."), value, err
}

// yamlValue reads text as it would be read after a key in a file.
func yamlValue(key, text string) (json.RawMessage, error) {
	// On lines of its own the value may be a section, too.
	section := "value:\n  " + strings.ReplaceAll(string(document.JSONAsYAML([]byte(text))), "\n", "\n  ") + "\n"
	given, err := config.JSON(key, []byte(section))
	if err != nil {
		return nil, err
	}
	read := struct{ Value json.RawMessage }{json.RawMessage("null")}
	if err := json.Unmarshal(given, &read); err != nil {
		return nil, fmt.Errorf("read the value of %s: %w", key, err)
	}
	return read.Value, nil
}

var (
	oneWord   = regexp.MustCompile(`^(~|[\w.+-]*)(?:\s+#\s.*)?$`) // with a comment of postgresql.conf
	oneQuoted = regexp.MustCompile(`(?s)^(?:'(?:[^']|'')*'|"(?:[^"\\]|\\.)*")(?:\s+#.*)?$`)
)

// parameterValue reads the value of a parameter so that the server gets what was typed. Quotes
// around all of it are removed, and null is null.
func parameterValue(name, text string) (json.RawMessage, error) {
	trimmed := strings.TrimSpace(text)
	word := oneWord.FindStringSubmatch(trimmed)
	switch {
	case oneQuoted.MatchString(trimmed):
		return yamlValue(name, trimmed)
	case word != nil:
		if value, err := yamlValue(name, word[1]); err == nil && keepsMeaning(name, word[1], string(value)) {
			return value, nil
		}
		trimmed = word[1]
	case strings.EqualFold(name, "log_line_prefix"): // a space at its end separates it from the message
		trimmed = strings.TrimLeft(text, " \t")
	}
	return json.Marshal(trimmed)
}

// keepsMeaning reports whether value, which is word parsed as YAML and encoded as JSON, means the
// same to the server as word.
func keepsMeaning(name, word, value string) bool {
	if value != "true" && value != "false" {
		return value == "null" || value == word
	}
	return document.ParameterText(name, value == "true") == word || document.IsGUC(name) && !document.IsCommand(name)
}

// pathToDelete returns the path to delete in order to remove the value at path, including sections
// that would become empty. It returns nil if there is no such value.
func pathToDelete(raw []byte, path []string) []string {
	last := 0
	for i, name := range path {
		var section map[string]json.RawMessage
		if json.Unmarshal(raw, &section) != nil {
			return nil
		}
		raw = section[name]
		for key, value := range section {
			if document.HoldsParameters(path[:i]) && strings.EqualFold(key, name) {
				raw = value
			}
		}
		if raw == nil {
			return nil
		}
		if len(section) > 1 {
			last = i
		}
	}
	return path[:last+1]
}
