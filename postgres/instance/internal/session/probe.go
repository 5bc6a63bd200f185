package session

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// sslRequest is the first message of a client that wants TLS. The response is one byte. A
// client that disconnects after a no, or after the handshake, is not logged.
var sslRequest = []byte{0, 0, 0, 8, 4, 210, 22, 47}

// ProbePostmaster connects like a new client, and waits for a response until ctx ends. It returns
// the postmaster's error if that cannot fork a backend. It returns "" if it can, or if it is gone.
func (d *LocalConn) ProbePostmaster(ctx context.Context) (refusal string) {
	host, port := d.PreferredAddress()
	network, address := "tcp", HostPort(host, port)
	if strings.HasPrefix(host, "/") {
		network, address = "unix", filepath.Join(host, ".s.PGSQL."+strconv.Itoa(port))
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	for errors.Is(err, unix.EAGAIN) { // the listen queue is full
		select {
		case <-ctx.Done():
			return ""
		case <-time.After(100 * time.Millisecond):
		}
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
	}
	if err != nil {
		return "" // the process check reports a missing postmaster
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	answer := make([]byte, 1)
	if _, err := conn.Write(sslRequest); err != nil {
		return ""
	}
	if _, err := io.ReadFull(conn, answer); err != nil || answer[0] != 'E' && answer[0] != 'S' {
		return ""
	}
	if answer[0] == 'S' {
		ctx, cancel := context.WithTimeout(ctx, ShortTimeout)
		defer cancel()
		_, _ = finishHandshake(ctx, conn) // only for the server's log: it has answered already
		return ""
	}
	text, _ := io.ReadAll(io.LimitReader(conn, 1000))
	return strings.Trim(string(text), "\x00\n")
}

// ServedCertificates returns the chain that the server shows to clients, or nil without TLS.
// It may be older than the file: the server reads that only at a start or reload.
func (d *LocalConn) ServedCertificates(ctx context.Context) ([]*x509.Certificate, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", HostPort(d.localHosts()[0], d.localPort()))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	answer := make([]byte, 1)
	if _, err = conn.Write(sslRequest); err == nil {
		_, err = io.ReadFull(conn, answer)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("ask the server for TLS: %w", err)
	case answer[0] == 'N':
		return nil, nil
	}
	return finishHandshake(ctx, conn)
}

// finishHandshake returns the server's certificates, and closes the connection.
func finishHandshake(ctx context.Context, conn net.Conn) ([]*x509.Certificate, error) {
	// Nothing is sent over this connection, and an invalid certificate is what we look for.
	client := tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	defer client.Close() // the server logs a connection that ends without close_notify
	if err := client.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS handshake with the server: %w", err)
	}
	return client.ConnectionState().PeerCertificates, nil
}
