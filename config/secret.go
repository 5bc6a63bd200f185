package config

import "github.com/tanist-ha/tanist/internal/config/document"

// Secret is a password. It prints as stars in logs, in JSON and in %v; convert it with string() to
// use it.
type Secret string

// String hides the secret.
func (s Secret) String() string {
	if s == "" {
		return ""
	}
	return "***"
}

// GoString hides the secret from %#v.
func (s Secret) GoString() string { return `"` + s.String() + `"` }

// MarshalText hides the secret from encoders and from slog.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

func readSecret(s *document.Section, key string) Secret { return Secret(s.Line(key)) }

// isWritten reports whether a source has key, even without a value.
func isWritten(s *document.Section, key string) bool {
	_, ok := s.Reader.Tree.Places[document.JoinPath(s.At(key))]
	return ok
}
