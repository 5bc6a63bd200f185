package pgxdriver

import (
	"crypto/sha256"
	"encoding/binary"
	"io"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tanist-ha/tanist/postgres/internal/rolepassword"
)

// normalize makes SCRAM work with each password that PostgreSQL takes: pgx normalizes passwords in
// its own way. All other methods need the password as it is, and which one the server wants is
// known only when it asks.
func normalize(config *pgconn.Config) {
	password := config.Password
	if rolepassword.IsASCII(password) {
		return
	}
	config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		config.Password = password
		return pgproto3.NewFrontend(&firstMessage{Reader: r, scram: func() { config.Password = scramPassword(password) }}, w)
	}
}

// scramPassword is a text that pgx leaves alone, and that gives the same keys as the password. They
// are made with HMAC, for which a key of less than 64 bytes goes on with zeros, and a longer one is
// its hash. Text with a zero is none that pgx normalizes. To exactly 64 bytes none can be added,
// and none is needed where PostgreSQL has normalized them.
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

// firstMessage looks for the server's request to log in with SCRAM, which is its first message.
type firstMessage struct {
	io.Reader
	head  []byte
	scram func()
}

// Read implements io.Reader.
func (m *firstMessage) Read(p []byte) (int, error) {
	const size = 9 // type, length, method
	n, err := m.Reader.Read(p)
	if missing := size - len(m.head); missing > 0 && n > 0 {
		m.head = append(m.head, p[:min(n, missing)]...)
		if len(m.head) == size && m.head[0] == 'R' && binary.BigEndian.Uint32(m.head[5:]) == pgproto3.AuthTypeSASL {
			m.scram()
		}
	}
	return n, err
}
