package pgxdriver

import (
	"crypto/sha256"
	"encoding/binary"
	"io"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tanist-ha/tanist/internal/pg/rolepassword"
)

// normalizeSCRAMPassword makes SCRAM work with every password that PostgreSQL accepts, although pgx
// normalizes passwords differently. All other methods need the unchanged password, and the method
// is known only when the server requests it.
func normalizeSCRAMPassword(config *pgconn.Config) {
	password := config.Password
	if rolepassword.IsASCII(password) {
		return
	}
	config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		config.Password = password
		useSCRAM := func() { config.Password = scramPassword(password) }
		return pgproto3.NewFrontend(&scramDetector{Reader: r, onSCRAM: useSCRAM}, w)
	}
}

// scramPassword returns a string that pgx does not change and that yields the same keys as
// password. The keys are derived with HMAC, which pads a key shorter than 64 bytes with zeros and
// hashes a longer one. pgx does not normalize a string with a zero byte. A key of exactly 64 bytes
// has no room for a zero, and needs none if PostgreSQL has normalized it.
func scramPassword(password string) string {
	key := rolepassword.Prepare(password)
	if len(key) > sha256.BlockSize {
		sum := sha256.Sum256([]byte(key))
		key = string(sum[:])
	}
	if len(key) < sha256.BlockSize {
		key += "\x00"
	}
	return key
}

// scramDetector checks whether the server's first message requests SCRAM authentication.
type scramDetector struct {
	io.Reader
	head    []byte
	onSCRAM func()
}

// Read implements io.Reader.
func (m *scramDetector) Read(p []byte) (int, error) {
	const size = 9 // type, length, method
	n, err := m.Reader.Read(p)
	if missing := size - len(m.head); missing > 0 && n > 0 {
		m.head = append(m.head, p[:min(n, missing)]...)
		if len(m.head) == size && m.head[0] == 'R' && binary.BigEndian.Uint32(m.head[5:]) == pgproto3.AuthTypeSASL {
			m.onSCRAM()
		}
	}
	return n, err
}
