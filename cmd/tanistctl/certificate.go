package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

func (a *app) certificateCommand() *cobra.Command {
	var client string
	cmd := &cobra.Command{
		Use:   "certificate [OPTIONS] FOLDER",
		Short: "Write the certificates that other clients need for a cluster with tls.secret",
		Long: "Writes ca.crt, the CA certificate with which psql and other clients verify the members. With --client " +
			"it also\n" +
			"writes NAME.crt and NAME.key, for patronictl or etcdctl. Anyone who has that key can change " +
			"the\n" +
			"cluster until the secret is rotated. The command needs only the configuration file.",
		Example: `  tanistctl certificate .
  tanistctl certificate /etc/patroni/clients --client admin`,
		Args: asUsageError(cobra.ExactArgs(1)),
		RunE: func(_ *cobra.Command, args []string) error { return a.writeCertificates(args[0], client) },
	}
	cmd.Flags().StringVar(&client, "client", "", "also write a client certificate with this `NAME`")
	return cmd
}

func (a *app) writeCertificates(folder, client string) error {
	if client != "" && (client == "ca" || !filepath.IsLocal(client) || filepath.Base(client) != client) {
		return refuse("--client needs a name that is a valid file name, other than ca")
	}
	cfg, err := a.configuration()
	if err != nil {
		return err
	}
	if cfg.TLS.Secret == "" {
		return hinted.Wrap(errors.New("the configuration has no tls.secret"), "give the agent's configuration file "+
			"with -c")
	}
	ca, err := wire.Authority(cfg)
	if err != nil {
		return err
	}
	if err := checkReplaceable(ca.Trust(), folder, client); err != nil {
		return err
	}
	// The file outlives a rotation, so it must not trust the previous secret.
	if err := a.writePEM(folder, "ca.crt", ca.Current(), 0o644); err != nil || client == "" {
		return err
	}
	pair, err := ca.Client(client)
	if err != nil {
		return err
	}
	if err := a.writePEM(folder, client+".crt", pair.Cert, 0o644); err != nil {
		return err
	}
	return a.writePEM(folder, client+".key", pair.Key, 0o600)
}

// checkReplaceable refuses to overwrite a file that this command could not write again. A key is
// judged by the certificate next to it.
func checkReplaceable(own authority.Trust, folder, client string) error {
	const moveAway = "choose another directory, or move that file away if nothing uses it"
	files := []struct{ name, certificate string }{
		{"ca.crt", "ca.crt"}, {client + ".crt", client + ".crt"}, {client + ".key", client + ".crt"},
	}
	if client == "" {
		files = files[:1]
	}
	for _, f := range files {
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

func (a *app) writePEM(folder, name string, content []byte, mode os.FileMode) error {
	path := filepath.Join(folder, name)
	if err := errors.Join(os.MkdirAll(folder, 0o755), files.Replace(path, content, mode)); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	fmt.Fprintf(a.out, "wrote %s\n", path)
	return nil
}
