//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// layoutTraits say where the files are.
func layoutTraits() []Trait {
	return []Trait{
		{
			Name: "config-dir", About: "Debian's layout; config_dir does not exist yet",
			Choice: "config_dir", Apply: func(s *Setup) { s.EachHost(applyConfigDir) },
		},
		{
			Name: "config-dir-made", About: "Debian's layout; config_dir exists, and is empty",
			Choice: "config_dir", Apply: func(s *Setup) { s.EachHost(applyMadeConfigDir) },
		},
		{
			Name: "config-dir-filled", About: "Debian's layout; config_dir has files, as after pg_createcluster",
			Choice: "config_dir", Apply: func(s *Setup) { s.EachHost(applyFilledConfigDir) },
		},
		{Name: "linked-dirs", About: "data_dir and pg_wal are links", Apply: applyLinkedDirs},
		{
			Name: "closed-parent", About: "the folder above data_dir belongs to root",
			needs: needsRoot, Apply: func(s *Setup) { s.EachHost(applyClosedParent) },
		},
		{Name: "tablespace", About: "the clients' table is in a tablespace", needs: needsRoot, Apply: applyTablespace},
	}
}

func applyConfigDir(m *Member) error {
	m.Set("postgresql.config_dir", filepath.Join(m.Dir, "etc", "main"))
	_, err := m.MakeDir("etc", 0o755)
	return err
}

func applyMadeConfigDir(m *Member) error {
	if err := applyConfigDir(m); err != nil {
		return err
	}
	_, err := m.MakeDir("etc/main", 0o755)
	return err
}

func applyFilledConfigDir(m *Member) error {
	errs := []error{applyMadeConfigDir(m)}
	for name, text := range map[string]string{
		"postgresql.conf": "log_line_prefix = '%m [%p] %q%u@%d '\n",
		"pg_hba.conf":     strings.Join(m.Setup.hbaRules, "\n") + "\n",
		"pg_ident.conf":   "",
	} {
		_, err := m.WriteFile("etc/main/"+name, text)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func applyLinkedDirs(s *Setup) {
	s.EachHost(func(m *Member) (err error) {
		if m.DataDir, err = m.MakeDir("srv/volume", 0o700); err != nil {
			return err
		}
		if m.WalDir, err = m.MakeDir("wal", 0o700); err != nil {
			return err
		}
		m.Add("bootstrap", "initdb", map[string]any{"waldir": m.WalDir})
		m.Add("postgresql", "basebackup", map[string]any{"waldir": m.WalDir})
		// Not as root: pgBackRest 2.45 gives the files that it restores to the owner of the link.
		_, err = m.Output(context.Background(), "ln", "-s", m.DataDir, m.dataDir)
		return err
	})
	s.check(Healed, "the links to stay", func(context.Context) error {
		var errs []error
		for _, m := range s.Members {
			walLink := filepath.Join(m.DataDir, "pg_wal")
			errs = append(errs, checkLink(m.dataDir, m.DataDir), checkLink(walLink, m.WalDir))
		}
		return errors.Join(errs...)
	})
}

func checkLink(link, want string) error {
	target, err := os.Readlink(link)
	if err == nil && target != want {
		return fmt.Errorf("%s leads to %s, not to %s", link, target, want)
	}
	return err
}

func applyClosedParent(m *Member) error {
	if m.DataDir == m.dataDir {
		if _, err := m.MakeDir("srv/data", 0o700); err != nil {
			return err
		}
	}
	return os.Chown(filepath.Dir(m.dataDir), 0, 0)
}

func applyTablespace(s *Setup) {
	var path string
	s.EachHost(func(m *Member) (err error) {
		if path, _, err = m.MountVolume("tablespaces"); err != nil {
			return err
		}
		_, err = m.MakeDir("tablespaces/fast", 0o700)
		return err
	})
	s.atStart(func(ctx context.Context) error {
		return s.Primary().Execute(ctx,
			"create tablespace fast location '"+path+"/fast'",
			"alter table bench set tablespace fast")
	})
	s.check(Healed, "the table to be read on each member", func(ctx context.Context) error {
		for _, m := range s.Members {
			if err := m.ExpectValue(ctx, "true", "select count(*) > 0 from bench"); err != nil {
				return err
			}
		}
		return nil
	})
}
