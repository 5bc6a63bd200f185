package wire

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// WriteClientCertificates writes ca.crt into folder, and a certificate and key for client unless
// that is empty. It calls wrote for each file.
func WriteClientCertificates(cfg *config.Config, folder, client string, wrote func(path string)) error {
	if client != "" && (client == "ca" || !filepath.IsLocal(client) || filepath.Base(client) != client) {
		return errors.New("--client needs a name that is a valid file name, other than ca")
	}
	if cfg.TLS.Secret == "" {
		return hinted.Wrap(errors.New("the configuration has no tls.secret"),
			"give the agent's configuration file with -c")
	}
	ca, err := Authority(cfg)
	if err != nil {
		return err
	}
	if err := checkReplaceable(ca.Trust(), folder, client); err != nil {
		return err
	}
	write := func(name string, content []byte, mode os.FileMode) error {
		path := filepath.Join(folder, name)
		if err := errors.Join(os.MkdirAll(folder, 0o755), files.Replace(path, content, mode)); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
		wrote(path)
		return nil
	}
	// The file outlives a rotation, so it must not trust the previous secret.
	if err := write("ca.crt", ca.Current(), 0o644); err != nil || client == "" {
		return err
	}
	pair, err := ca.Client(client)
	if err != nil {
		return err
	}
	if err := write(client+".crt", pair.Cert, 0o644); err != nil {
		return err
	}
	return write(client+".key", pair.Key, 0o600)
}

// checkReplaceable refuses to overwrite a file that the caller could not write again. A key is
// judged by the certificate next to it.
func checkReplaceable(own authority.Trust, folder, client string) error {
	const moveAway = "choose another directory, or move that file away if nothing uses it"
	targets := []struct{ name, certificate string }{
		{"ca.crt", "ca.crt"}, {client + ".crt", client + ".crt"}, {client + ".key", client + ".crt"},
	}
	if client == "" {
		targets = targets[:1]
	}
	for _, f := range targets {
		path := filepath.Join(folder, f.name)
		if info, err := os.Stat(path); err != nil || info.Size() == 0 {
			continue // nothing can be lost, and writing reports other errors
		}
		text, err := os.ReadFile(filepath.Join(folder, f.certificate))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("check whether %s may be replaced: %w", path, err)
		}
		if !authority.IsDerived(text) {
			return hinted.Wrap(fmt.Errorf("%s already exists, and does not come from a tls.secret", path), moveAway)
		}
		if f.name == "ca.crt" && !own.IsIssuerIn(text) {
			return hinted.Wrap(fmt.Errorf("%s already exists, and comes from another tls.secret", path), moveAway)
		}
	}
	return nil
}
