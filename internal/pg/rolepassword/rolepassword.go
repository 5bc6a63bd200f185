// Package rolepassword normalizes and hashes role passwords exactly as PostgreSQL does, so that
// every password that PostgreSQL accepts works.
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
	"regexp"
	"strconv"
	"unicode/utf8"

	"github.com/xdg-go/stringprep"
	"golang.org/x/text/unicode/norm"
)

// saslPrepProfile is PostgreSQL's variant of RFC 4013 (src/common/saslprep.c). It maps spaces
// first, including the zero-width space, and checks for prohibited characters before normalization.
var saslPrepProfile = stringprep.Profile{
	// a hyphen that the library's table lacks
	Mappings:  []stringprep.Mapping{stringprep.SASLprep.Mappings[1], stringprep.TableB1, {0x1806: nil}},
	Prohibits: stringprep.SASLprep.Prohibits,
	CheckBiDi: true,
}

// Prepare returns the text from which PostgreSQL derives the SCRAM keys: the normalized password,
// or the unchanged password if it cannot be normalized.
func Prepare(password string) string {
	if IsASCII(password) || !utf8.ValidString(password) {
		return password
	}
	text, err := saslPrepProfile.Prepare(password)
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

// Verifier returns the hash that PostgreSQL stores for a password, given its password_encryption
// setting. CREATE ROLE accepts it in place of the password.
func Verifier(encryption, role, password string) (string, error) {
	if encryption != "scram-sha-256" {
		sum := md5.Sum([]byte(password + role))
		return "md5" + hex.EncodeToString(sum[:]), nil
	}
	salt := make([]byte, 16)
	_, _ = rand.Read(salt) // it never fails
	return scramVerifier(password, salt, 4096)
}

var scramHeader = regexp.MustCompile(`^SCRAM-SHA-256\$(\d{1,6}):([^$]+)\$`)

// Matches reports whether verifier, as pg_authid has it, is that of a password. It is false for a
// million rounds or more, which would take too long.
func Matches(verifier, role, password string) bool {
	want, err := Verifier("md5", role, password)
	if m := scramHeader.FindStringSubmatch(verifier); m != nil {
		// A header that cannot be decoded does not come out the same.
		rounds, _ := strconv.Atoi(m[1])
		salt, _ := base64.StdEncoding.DecodeString(m[2])
		want, err = scramVerifier(password, salt, rounds)
	}
	return err == nil && want == verifier
}

func scramVerifier(password string, salt []byte, rounds int) (string, error) {
	key, err := pbkdf2.Key(sha256.New, Prepare(password), salt, rounds, sha256.Size)
	if err != nil {
		return "", err
	}
	text := base64.StdEncoding.EncodeToString
	stored := sha256.Sum256(hmacSHA256(key, "Client Key"))
	server := hmacSHA256(key, "Server Key")
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", rounds, text(salt), text(stored[:]), text(server)), nil
}

func hmacSHA256(key []byte, message string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(message))
	return mac.Sum(nil)
}
