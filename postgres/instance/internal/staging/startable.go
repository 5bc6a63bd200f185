package staging

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/conffile"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// CheckStartable implements upgrading.Service. A new clone has no previous settings to fall back
// to, and a missing library is the usual reason why an older version refuses the present ones.
func (u *Upgrades) CheckStartable(ctx context.Context, major int) error {
	folder, err := u.Stager.Data.Programs.Find(major)
	if err != nil {
		return err
	}
	s, _ := u.Stager.Conf.Current()
	libraries := s.Parameters["shared_preload_libraries"]
	if libraries == "" {
		return nil
	}
	if path, err := u.Stager.Conf.QuerySetting(ctx, "dynamic_library_path"); err == nil && path != "$libdir" {
		return nil // they may be anywhere
	}
	var libDir string
	c := program.Command{
		Path: filepath.Join(folder, "pg_config"), Args: []string{"--pkglibdir"}, Env: program.PlainEnvironment(),
		Line: func(line string) { libDir = line },
	}
	if err := c.Run(ctx); err != nil {
		u.Stager.Log.Warn("the libraries of the former version were not checked", "error", err)
		return nil
	}
	for _, name := range conffile.Libraries(libraries) {
		path := disk.Under(libDir, strings.TrimPrefix(name, "$libdir/"))
		if name != "" && !disk.SurelyExists(path) && !disk.SurelyExists(path+".so") {
			return fmt.Errorf("PostgreSQL %d has no library %s, which is in shared_preload_libraries", major, name)
		}
	}
	return nil
}
