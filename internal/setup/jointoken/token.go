// Package jointoken has the tokens with which a new host gets its configuration from a member, and
// their records in the DCS.
//
// A token holds the public key of the cluster's certificate authority, its expiry, and 128 random
// bits. It does not hold tls.secret. The DCS has only a MAC of it, keyed by tls.secret. So access
// to the DCS is not enough to recover, create or prolong a token, and a new secret voids them all.
package jointoken

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// prefix begins each token, and has the version of its format.
const prefix = "tanist1_"

var encoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// Token admits one host. Only Text reveals it.
type Token struct{ fields fields }

type fields struct {
	Random  [16]byte // first, so that two tokens differ at a glance
	Expires uint32   // Unix seconds
	Pin     authority.Pin
}

// New returns a token for the cluster of ca.
func New(ca *authority.Authority, expires time.Time) (Token, error) {
	pin, err := ca.Pin()
	t := Token{fields{Pin: pin, Expires: uint32(expires.Unix())}}
	_, _ = rand.Read(t.fields.Random[:]) // never fails
	return t, err
}

// IsIn reports whether text seems to contain a token.
func IsIn(text string) bool { return strings.Contains(text, prefix) }

// Parse reads the result of Text. Its errors do not quote the text.
func Parse(text string) (t Token, err error) {
	text = strings.Join(strings.Fields(text), "") // a terminal may have wrapped it
	body, ok := strings.CutPrefix(text, prefix)
	switch {
	case text == "":
		return t, errors.New("the token is empty")
	case !ok:
		return t, errors.New("that is not a join token: a token begins with " + prefix)
	}
	raw, err := encoding.DecodeString(body)
	if err == nil {
		_, err = binary.Decode(raw, binary.BigEndian, &t.fields)
	}
	if err != nil || t.Text() != text { // that compares the checksum too
		return Token{}, errors.New("the token is mistyped or incomplete")
	}
	return t, nil
}

// Text is the token as an operator copies it.
func (t Token) Text() string {
	raw, _ := binary.Append(nil, binary.BigEndian, t.fields) // it cannot fail for a fixed size
	return prefix + encoding.EncodeToString(binary.BigEndian.AppendUint32(raw, crc32.ChecksumIEEE(raw)))
}

// ID names the token in lists and logs. It is not secret.
func (t Token) ID() string {
	digest := sha256.Sum256([]byte(t.Text()))
	return hex.EncodeToString(digest[:4])
}

// String returns the ID, so that a token that is printed by mistake stays secret.
func (t Token) String() string { return t.ID() }

// Pin is the key of the cluster's certificate authority.
func (t Token) Pin() authority.Pin { return t.fields.Pin }

// Expires is when members begin to refuse the token.
func (t Token) Expires() time.Time { return time.Unix(int64(t.fields.Expires), 0).UTC() }
