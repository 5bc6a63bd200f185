package doctor

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/tanist-ha/tanist/internal/files"
)

// serverTLSFiles are the parameters that name a file in PEM form, apart from the key.
var serverTLSFiles = []string{"ssl_cert_file", "ssl_ca_file", "ssl_crl_file", "ssl_dh_params_file"}

// serverTLSProblems lists why a server with ssl on would reject its files.
func (m *Member) serverTLSProblems(s serverSettings) (problems []error) {
	contents := map[string][]byte{}
	for _, name := range serverTLSFiles {
		if s[name] == "" {
			continue
		}
		file := m.inDataDir(s[name])
		raw, err := files.ReadFile(file, files.Bulk)
		switch contents[name] = raw; {
		case name == "ssl_dh_params_file" && errors.Is(err, os.ErrNotExist): // it has built-in ones
		case err != nil:
			problems = append(problems, fmt.Errorf("%s cannot be read: %w", name, err))
		case !bytes.Contains(raw, []byte("-----BEGIN ")):
			problems = append(problems, fmt.Errorf("%s %s contains no PEM data", name, file))
		}
	}
	key := m.inDataDir(s["ssl_key_file"])
	if err := checkServerKey(key, contents["ssl_cert_file"], s["ssl_passphrase_command"] != ""); err != nil {
		problems = append(problems, err)
	}
	return problems
}

// checkServerKey reports only what OpenSSL rejects too: it knows more kinds of keys than Go.
func checkServerKey(file string, certificate []byte, hasPassphrase bool) error {
	key, err := files.ReadFile(file, files.Text)
	if err != nil {
		return fmt.Errorf("ssl_key_file cannot be read: %w", err)
	}
	if err := checkKeyAccess(file); err != nil {
		return err
	}
	isEncrypted := bytes.Contains(key, []byte("ENCRYPTED PRIVATE KEY-----")) || bytes.Contains(key, []byte("DEK-Info:"))
	switch _, err := tls.X509KeyPair(certificate, key); {
	case !bytes.Contains(key, []byte("PRIVATE KEY-----")):
		return fmt.Errorf("ssl_key_file %s has no private key in PEM format", file)
	case isEncrypted && !hasPassphrase:
		return fmt.Errorf("ssl_key_file %s is encrypted (hint: set ssl_passphrase_command, or decrypt the key)", file)
	case err != nil && strings.Contains(err.Error(), "does not match"):
		return fmt.Errorf("ssl_key_file %s does not match ssl_cert_file (hint: install the two as a pair)", file)
	}
	return nil
}
