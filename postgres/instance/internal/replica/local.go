package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/hba"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// KeepLocal saves the files that the next copy must not take from its source. A failure is only
// logged, because it must not block the copy.
func (c *Copier) KeepLocal(ctx context.Context) {
	if state, _ := c.Data.Condition(); state == postgres.DataDirEmpty || state == postgres.DataDirUnfinished {
		return // keep what the first attempt saved
	}
	files, err := c.tlsFiles(ctx)
	if err != nil {
		session.LogFailure(ctx, c.Log,
			"could not read the TLS settings: certificates in the data directory may not be kept", err)
	}
	keytab, _ := c.Conf.QuerySetting(ctx, "krb_server_keyfile") // it fails as tlsFiles does
	if keytab != "" {
		files = append(files, strings.TrimPrefix(keytab, "FILE:"))
	}
	accepted, err := c.Conf.SaveAcceptedHBA()
	if err != nil {
		c.Log.Warn("could not keep the last accepted lines of pg_hba.conf", "error", err)
	}
	files = slices.Concat(files, []string{accepted}, c.Data.OwnLinks(), c.Conf.IncludedLinks(), c.Conf.SavedLinks())
	if err := c.Data.SaveLocal(files); err != nil {
		c.Log.Warn("could not keep this member's certificates, links and the location of its pg_wal", "error", err)
	}
	logDirectory, _ := c.Conf.QuerySetting(ctx, "log_directory") // the usual ones are kept anyway
	if err := c.Data.MoveLogsAside(logDirectory); err != nil {
		c.Log.Warn("could not keep all of this member's logs in the data directory", "error", err)
	}
}

// tlsFiles are the files that the server reads for TLS. By default they are in the data directory.
func (c *Copier) tlsFiles(ctx context.Context) (files []string, err error) {
	if ssl, err := c.Conf.QuerySetting(ctx, "ssl"); ssl != "on" {
		return nil, err
	}
	names := []string{"ssl_cert_file", "ssl_key_file", "ssl_ca_file", "ssl_crl_file", "ssl_dh_params_file"}
	for _, name := range names {
		file, err := c.Conf.QuerySetting(ctx, name)
		if err != nil {
			return nil, err
		}
		if file != "" {
			files = append(files, file)
		}
	}
	sni, err := c.sniFiles(ctx)
	return append(files, sni...), err
}

// sniFiles are pg_hosts.conf, the files that it includes, and the certificates and keys that they
// name. It returns all or none of them, because the server does not start if one is missing.
func (c *Copier) sniFiles(ctx context.Context) ([]string, error) {
	if c.Data.Major() < 19 {
		return nil, nil
	}
	if sni, err := c.Conf.QuerySetting(ctx, "ssl_sni"); sni != "on" {
		return nil, err
	}
	path, err := c.Conf.QuerySetting(ctx, "hosts_file")
	if err != nil || !disk.MayExist(path) {
		return nil, err
	}
	hosts, files, err := hba.ReadWithFiles(path, c.Data.Major()) // the syntax is that of pg_hba.conf
	if err != nil {
		return nil, err
	}
	for _, host := range hosts {
		for _, field := range host.Fields[1:min(4, len(host.Fields))] { // certificate, key and CA
			files = append(files, field[0].Text())
		}
	}
	return slices.DeleteFunc(files, func(file string) bool { return file == "" }), nil
}

// walOption has pg_basebackup put the WAL where it was, unless the options name a place or
// pg_basebackup would refuse that one.
func walOption(options []string, l datadir.Local) []string {
	if slices.ContainsFunc(options, func(o string) bool { return strings.HasPrefix(o, "--waldir") }) {
		return nil
	}
	if !canTakeWAL(l.WAL) {
		return nil
	}
	return []string{"--waldir=" + l.WAL}
}

// canTakeWAL reports whether the folder that pg_wal linked to is empty, or missing on a new volume.
// If it is missing elsewhere, its volume may not be mounted, and would later hide the new WAL.
func canTakeWAL(folder string) bool {
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return checkWritable(folder) == nil && disk.IsMountPoint(filepath.Dir(folder))
	}
	return err == nil && len(entries) == 0
}

// placeWAL moves the WAL of a restored backup to where pg_basebackup would have put it, unless the
// method has made a link itself.
func (c *Copier) placeWAL() error {
	l, err := c.Data.ReadLocal()
	if err != nil || c.Data.LinkedWAL() != "" {
		return err
	}
	folder := c.walDir()
	if folder == "" {
		if !canTakeWAL(l.WAL) {
			return nil // restoreLocal warns if there was a link
		}
		return c.Data.PlaceWAL(l.WAL)
	}
	if err = checkWritable(folder); err == nil {
		err = c.Data.MoveWALAside(folder, c.Data.SystemID())
	}
	if err != nil {
		c.Log.Warn("pg_wal stays in the data directory", "waldir", folder, "error", err)
		return nil
	}
	return c.Data.PlaceWAL(folder)
}

// walDir is the folder that the options name for the WAL, if any.
func (c *Copier) walDir() string {
	s, _ := c.Conf.Current()
	return datadir.WALDirOption(s.BaseBackup)
}

// clearWALDir makes the folder that the options name for the WAL acceptable to pg_basebackup.
func (c *Copier) clearWALDir(ctx context.Context, t postgres.Task) error {
	folder := c.walDir()
	if !filepath.IsAbs(folder) { // there is none, or pg_basebackup refuses it
		return nil
	}
	id, err := c.identify(ctx, t.Upstream)
	if err != nil {
		return fmt.Errorf("ask %s for its system identifier: %w", t.Upstream.Name, err)
	}
	return c.Data.MoveWALAside(folder, id.SystemID)
}

// restoreLocal puts the files that KeepLocal saved into a new copy.
func (c *Copier) restoreLocal() error {
	l, err := c.Data.ReadLocal()
	if err != nil {
		return err
	}
	if l.WAL != "" && c.Data.LinkedWAL() == "" {
		c.Log.Warn("pg_wal was a link, and is in the data directory now "+
			"(hint: to move it back, stop the agent, move its files and make the link)", "was", l.WAL)
	}
	return errors.Join(c.Data.ClearIncluded(l), c.Data.RestoreLocal(l))
}

// WarnOfMisplacedWAL is for data that a restore has put there without the link of pg_wal.
func (c *Copier) WarnOfMisplacedWAL() {
	if folder := c.walDir(); folder != "" && c.Data.LinkedWAL() == "" {
		c.Log.Warn("pg_wal is in the data directory, though postgresql.basebackup has a waldir (hint: to move it "+
			"there, stop the agent, move its files and make the link)", "waldir", folder)
	}
}
