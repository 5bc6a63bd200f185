package rest

import (
	"crypto/tls"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
)

func TestCiphers(t *testing.T) {
	files := TLS{CertFile: filepath.Join(t.TempDir(), "cert.pem"), KeyFile: filepath.Join(t.TempDir(), "key.pem")}
	newAuthority(t).write(t, "server", files.CertFile, files.KeyFile)
	for _, c := range []struct {
		list           string
		version, suite uint16 // the client's highest version, and the suite it gets (0 if refused)
	}{
		{"ECDHE+AES256:!SHA1", tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384},
		{"DHE-RSA-AES256-GCM-SHA384", tls.VersionTLS12, 0},
	} {
		files.Ciphers = c.list
		certs, err := newCertReloader(files, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			_ = tls.Server(far, certs.current.Load()).Handshake() // the client checks the result
		}()
		client := tls.Client(near, &tls.Config{InsecureSkipVerify: true, MaxVersion: c.version})
		err = client.Handshake()
		if got := client.ConnectionState().CipherSuite; got != c.suite || (err == nil) != (c.suite != 0) {
			t.Errorf("%s: %s, %v", c.list, tls.CipherSuiteName(got), err)
		}
		near.Close()
	}
}
