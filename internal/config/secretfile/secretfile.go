// Package secretfile reads a password or a secret from a file of its own, such as a systemd
// credential, a mounted Kubernetes Secret, or a file that Vault's agent renders.
package secretfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/files"
)

// Suffix turns the key of a secret into the key that names its file.
const Suffix = "_file"

// Hint goes with each error of [Read].
const Hint = "it must name a file that has the value as its only line, and that this user can read"

// IsKey reports whether a key or a variable in a message names the file of a secret.
func IsKey(key string) bool { return fileKey.MatchString(key) }

var fileKey = regexp.MustCompile(`(?i)(password|secret|token|auth_data\.\w+)` + Suffix + `$`)

var blankLines = regexp.MustCompile(`\A[ \t\r\n]*[\r\n]|[\r\n][ \t\r\n]*\z`)

// Read returns the one line of a file, without the blank lines around it. Its spaces are part of
// the value. An error quotes neither the content nor the name: that may be a misplaced password.
func Read(name string) (string, error) {
	if !filepath.IsAbs(name) { // the agent and tanistctl run in different directories
		return "", errors.New("is not an absolute path")
	}
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() { // a pipe would block a reload
		return "", errors.New("is not a regular file")
	}
	content, err := files.ReadFile(name, files.Text)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return "", fmt.Errorf("the file cannot be read: %w", failed.Err)
	}
	switch line := blankLines.ReplaceAllString(string(content), ""); {
	case err != nil:
		return "", errors.New("the file is too large")
	case strings.TrimSpace(line) == "": // perhaps it is being written; it must not mean "no password"
		return "", errors.New("the file is empty")
	case strings.Contains(line, "\x00"):
		return "", errors.New("the file has a zero byte: it is binary, or saved as UTF-16 (Unicode) instead of UTF-8")
	case strings.ContainsAny(line, "\r\n"):
		return "", errors.New("the file has more than one line")
	default:
		return line, nil
	}
}

// HiddenHint goes with a warning about what [Hidden] has found in a file.
const HiddenHint = "a new cluster is refused until the file is saved as plain UTF-8; " +
	"in an existing cluster, saving it changes the value"

// Hidden says what a value has that an editor does not show, without quoting the value. It is empty
// if there is nothing. [Read] must not remove such characters: running clusters have derived their
// certificates and their roles' passwords from them.
func Hidden(value string) string {
	switch invisible := document.DescribeInvisible(value); {
	case !utf8.ValidString(value):
		return "bytes that are not UTF-8"
	case invisible != "":
		return invisible
	case strings.TrimSpace(value) != value:
		return "a space at its beginning or end"
	case decomposed.MatchString(value):
		return "a decomposed letter (Unicode NFD)"
	}
	return ""
}

// decomposed matches the second part of an accented letter, a Hangul syllable or a voiced kana.
var decomposed = regexp.MustCompile(`[\x{0300}-\x{036F}\x{1161}-\x{11C2}\x{3099}\x{309A}]`)

// pathPattern must not match random secrets: base64 has slashes too. Without a well-known first
// directory, it demands a lack of capitals, or a character that base64 does not have.
var pathPattern = regexp.MustCompile(`^(file:/*)?(` +
	`/(etc|run|var|opt|srv|mnt|usr|tmp|home|root|data|vault|secrets?)/.*|` +
	`[a-z0-9_.~%-]*(/[a-z0-9_.@-]+)+|` +
	`[~.]*/[\w/@-]*[._-][\w./@-]*|` +
	`\$[A-Z_]{4,}/[\w./@-]+)$`)

// IsPath reports whether a value looks like the name of a file, as if [Suffix] had been forgotten.
func IsPath(value string) bool { return pathPattern.MatchString(value) }
