package flight

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/log/redact"
)

// Records are shared for debugging, so the file holds no secrets. A value is redacted in the same
// way wherever it appears, so that a replay derives from the redacted values what the record shows.

// commandNames are the fields of the settings, and their keys in the dynamic configuration, that
// hold a user's command or a mapping of commands.
var commandNames = []string{
	"Callbacks", "PrePromote", "BeforeStop", "Command", "OnlyArchive", "RestoreCommand", "ArchiveCleanup",
	"callbacks", "pre_promote", "before_stop", "command",
}

// settingMaps are the fields whose keys are settings of PostgreSQL. Other keys may be members'
// names.
var settingMaps = []string{"Parameters", "RecoveryConf", "PendingRestart"}

// location is where a value appears: in a field or a section, and under a key if that is a mapping.
type location struct{ field, key string }

// redactField returns the value of a field without its secrets.
func (p location) redactField(value string) string {
	if !slices.Contains(settingMaps, p.field) {
		p.key = ""
	}
	return p.redactSetting(value)
}

// redactSetting is hide for a value whose key says what it is.
func (p location) redactSetting(value string) string {
	switch {
	case value == "":
		return ""
	case p.key != "" && redact.SecretName(p.key):
		return redact.Stars
	case slices.Contains(commandNames, p.field), slices.Contains(commandNames, p.key),
		strings.HasSuffix(p.key, "_command"):
		return redact.Command(value)
	}
	return redact.Text(value)
}

// redactDocument returns a JSON value without its secrets, and otherwise byte for byte. Anything
// else is treated as text.
func (p location) redactDocument(raw []byte) []byte {
	if !json.Valid(raw) {
		return []byte(redact.Text(string(raw)))
	}
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.UseNumber()
	first, _ := dec.Token() // it is valid, here and below
	switch v := first.(type) {
	case json.Delim:
		return p.redactMembers(raw, dec, v == '{')
	case string:
		return p.redactScalar(raw, v)
	case json.Number:
		return p.redactScalar(raw, v.String())
	}
	return raw
}

func (p location) redactScalar(raw []byte, value string) []byte {
	hidden := p.redactSetting(value)
	if hidden == value {
		return raw
	}
	var e encoder
	_ = e.writeJSON(hidden) // a string can be encoded
	return e.Bytes()
}

// redactMembers removes the secrets in the object or array raw, whose first token dec has read.
func (p location) redactMembers(raw []byte, dec *json.Decoder, object bool) []byte {
	var out []byte
	done := 0
	for dec.More() {
		at := p
		if object {
			key, _ := dec.Token()
			at = location{field: p.key, key: key.(string)}
		}
		var value json.RawMessage
		_ = dec.Decode(&value)
		end := int(dec.InputOffset())
		out = append(append(out, raw[done:end-len(value)]...), at.redactDocument(value)...)
		done = end
	}
	return append(out, raw[done:]...)
}
