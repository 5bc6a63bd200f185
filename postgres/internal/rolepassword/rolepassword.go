// Package rolepassword does with the passwords of roles what PostgreSQL does, so that each one that
// it takes works.
package rolepassword

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"unicode/utf8"

	"github.com/xdg-go/stringprep"
	"golang.org/x/text/unicode/norm"
)

// prepared is PostgreSQL's reading of RFC 4013 (src/common/saslprep.c): spaces are mapped first,
// the zero-width one among them, and what is prohibited is looked for before the text is
// normalized, not after.
var prepared = stringprep.Profile{
	// a hyphen that the library's table lacks
	Mappings:  []stringprep.Mapping{stringprep.SASLprep.Mappings[1], stringprep.TableB1, {0x1806: nil}},
	Prohibits: stringprep.SASLprep.Prohibits,
	CheckBiDi: true,
}

// Prepare is the text of which PostgreSQL makes the keys of SCRAM: the normalized password, or the
// password as it is where that is not allowed.
func Prepare(password string) string {
	if IsASCII(password) || !utf8.ValidString(password) {
		return password
	}
	text, err := prepared.Prepare(password)
	if err != nil || text == "" {
		return password
	}
	return norm.NFKC.String(text)
}

// IsASCII reports whether a password is the same text in all encodings, normalized or not.
func IsASCII(password string) bool {
	for i := range len(password) {
		if password[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// Verifier is what PostgreSQL stores of a password, by its setting password_encryption. CREATE ROLE
// takes it in place of the password.
func Verifier(encryption, role, password string) (string, error) {
	if encryption != "scram-sha-256" {
		sum := md5.Sum([]byte(password + role))
		return "md5" + hex.EncodeToString(sum[:]), nil
	}
	const rounds = 4096
	salt := make([]byte, 16)
	_, _ = rand.Read(salt) // it never fails
	key, err := pbkdf2.Key(sha256.New, Prepare(password), salt, rounds, sha256.Size)
	if err != nil {
		return "", err
	}
	text := base64.StdEncoding.EncodeToString
	stored := sha256.Sum256(sign(key, "Client Key"))
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", rounds, text(salt), text(stored[:]), text(sign(key, "Server Key"))), nil
}

func sign(key []byte, message string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(message))
	return mac.Sum(nil)
}
