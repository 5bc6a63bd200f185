package session

import (
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// sslRequest is the first message of a client that would like to encrypt. The answer is one byte,
// and a client that leaves then stands in no log.
var sslRequest = []byte{0, 0, 0, 8, 4, 210, 22, 47}

// Ring asks the postmaster for an answer as a new client does, and waits for it until ctx ends. It
// returns what the postmaster says if it can start no process for the client. "": it could, or it
// has gone meanwhile.
func (d *Door) Ring(ctx context.Context) (refusal string) {
	host, port := d.Nearest()
	network, address := "tcp", HostPort(host, port)
	if strings.HasPrefix(host, "/") {
		network, address = "unix", filepath.Join(host, ".s.PGSQL."+strconv.Itoa(port))
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	for errors.Is(err, unix.EAGAIN) { // others wait already: nobody takes them
		select {
		case <-ctx.Done():
			return ""
		case <-time.After(100 * time.Millisecond):
		}
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
	}
	if err != nil {
		return "" // who looks for the postmaster sees that
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	answer := make([]byte, 1)
	if _, err := conn.Write(sslRequest); err != nil {
		return ""
	}
	if _, err := io.ReadFull(conn, answer); err != nil || answer[0] != 'E' {
		return ""
	}
	text, _ := io.ReadAll(io.LimitReader(conn, 1000))
	return strings.Trim(string(text), "\x00\n")
}
