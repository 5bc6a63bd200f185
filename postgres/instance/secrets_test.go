package instance

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcert"
	"github.com/tanist-ha/tanist/postgres"
)

// TestPassphraseOfKey clones and rewinds by a role that logs in with a certificate. The passphrase
// of its key is in no argument, where all users of the machine could read it.
func TestPassphraseOfKey(t *testing.T) {
	const phrase = "open 'se#same=1"
	cfg := testConfig(t, needServer(t), "a")
	ca, err := testcert.New(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	server, err := ca.Issue("127.0.0.1", "127.0.0.1") // libpq 14 finds an address only in the Common Name
	if err != nil {
		t.Fatal(err)
	}
	p := cfg.Settings.Parameters
	p["ssl"], p["ssl_cert_file"], p["ssl_key_file"], p["ssl_ca_file"] = "on", server.Cert, server.Key, ca.File
	cfg.Settings.HBA = []string{"local all all trust", "hostssl all,replication replicator,rewinder 127.0.0.1/32 cert"}
	a := newPrimary(t, cfg)

	cfg = testConfig(t, a.cfg.BinDir, "b")
	cfg.Replication, cfg.Rewind = withKey(t, ca, "replicator", phrase), withKey(t, ca, "rewinder", phrase+"2")
	cfg.BinNames = map[string]string{}
	argsFile := filepath.Join(t.TempDir(), "said")
	for _, program := range []string{"pg_basebackup", "pg_rewind"} {
		script := filepath.Join(t.TempDir(), program)
		mustWrite(
			t, script,
			"#!/bin/sh\necho "+program+" \"$@\" >>"+argsFile+"\nexec "+a.cfg.BinDir+"/"+program+" \"$@\"\n",
		)
		cfg.BinNames[program] = outsideBinDir(script)
	}
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.awaitStreaming()
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: a.upstream()})
	raw, err := os.ReadFile(argsFile)
	s := string(raw)
	if err != nil || !strings.Contains(s, "pg_basebackup --") || !strings.Contains(s, "pg_rewind --") ||
		strings.Contains(s, "same") {
		t.Errorf("arguments: %s, %v", s, err)
	}
}

// withKey is a role that logs in by a certificate whose key has a passphrase.
func withKey(t *testing.T, ca *testcert.CA, name, phrase string) Credentials {
	t.Helper()
	files, err := ca.Issue(name)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(files.Key)
	if err != nil {
		t.Fatal(err)
	}
	plain, _ := pem.Decode(raw)
	closed, err := x509.EncryptPEMBlock(rand.Reader, plain.Type, plain.Bytes, []byte(phrase), x509.PEMCipherAES256)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(files.Key, pem.EncodeToMemory(closed), 0o600); err != nil {
		t.Fatal(err)
	}
	return Credentials{Username: name, Options: postgres.Conninfo{
		"sslmode":     "verify-full",
		"sslrootcert": ca.File,
		"sslcert":     files.Cert,
		"sslkey":      files.Key,
		"sslpassword": phrase,
	}}
}
