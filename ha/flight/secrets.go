package flight

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/output/redact"
)

// A record is passed on to find a fault, so its file holds no secrets. A value is hidden in the
// same way wherever it stands: a replay then derives from the hidden values what the record shows.

// commandNames are the fields of the settings, and their keys in the dynamic configuration, that
// hold a user's command or a mapping of commands.
var commandNames = []string{
	"Callbacks", "PrePromote", "BeforeStop", "Command", "OnlyArchive", "RestoreCommand", "ArchiveCleanup",
	"callbacks", "pre_promote", "before_stop", "command",
}

// settingMaps are the fields whose keys are settings of PostgreSQL. Other keys may be members'
// names.
var settingMaps = []string{"Parameters", "RecoveryConf", "PendingRestart"}

// place is where a value stands: in a field or a section, and under a key if that is a mapping.
type place struct{ field, key string }

// hide returns the value of a field without its secrets.
func (p place) hide(value string) string {
	if !slices.Contains(settingMaps, p.field) {
		p.key = ""
	}
	return p.hideSetting(value)
}

// hideSetting is hide for a value whose key says what it is.
func (p place) hideSetting(value string) string {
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

// hideDocument returns a JSON value without its secrets, and otherwise byte for byte. Anything else
// is treated as text.
func (p place) hideDocument(raw []byte) []byte {
	if !json.Valid(raw) {
		return []byte(redact.Text(string(raw)))
	}
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.UseNumber()
	first, _ := dec.Token() // it is valid, here and below
	switch v := first.(type) {
	case json.Delim:
		return p.hideMembers(raw, dec, v == '{')
	case string:
		return p.hideScalar(raw, v)
	case json.Number:
		return p.hideScalar(raw, v.String())
	}
	return raw
}

func (p place) hideScalar(raw []byte, value string) []byte {
	hidden := p.hideSetting(value)
	if hidden == value {
		return raw
	}
	var e encoder
	_ = e.json(hidden) // a string can be encoded
	return e.Bytes()
}

// hideMembers hides the secrets in the object or array raw, whose first token dec has read.
func (p place) hideMembers(raw []byte, dec *json.Decoder, object bool) []byte {
	var out []byte
	done := 0
	for dec.More() {
		at := p
		if object {
			key, _ := dec.Token()
			at = place{field: p.key, key: key.(string)}
		}
		var value json.RawMessage
		_ = dec.Decode(&value)
		end := int(dec.InputOffset())
		out = append(append(out, raw[done:end-len(value)]...), at.hideDocument(value)...)
		done = end
	}
	return append(out, raw[done:]...)
}
