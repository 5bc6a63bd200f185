package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/files"
)

// CacheFile is the name of the cache in the data directory, the same as Patroni's.
const CacheFile = "patroni.dynamic.json"

// Cache keeps the last dynamic configuration in the data directory, so that an agent can start with
// it while the store is unreachable or was wiped. It implements ha.Cache.
type Cache struct {
	dir string
}

// Cache returns the cache in the member's data directory.
func (c *Config) Cache() *Cache { return &Cache{c.PostgreSQL.DataDir} }

// Load returns what was saved; nil if there is nothing, or if it is not a JSON object.
func (c *Cache) Load() []byte {
	raw, err := os.ReadFile(filepath.Join(c.dir, CacheFile))
	if err != nil {
		return nil
	}
	if _, err := document.DecodeObject(raw); err != nil {
		return nil
	}
	return raw
}

// Save replaces the file atomically. It writes nothing if the directory holds no PostgreSQL
// cluster, because a file there would keep initdb and pg_basebackup from using it.
func (c *Cache) Save(raw []byte) error {
	if _, err := os.Stat(filepath.Join(c.dir, "PG_VERSION")); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return fmt.Errorf("save the dynamic configuration: %w", err)
	}
	mode := fs.FileMode(0o600)
	if info, err := os.Stat(c.dir); err == nil && info.Mode()&0o050 == 0o050 {
		mode = 0o640 // PostgreSQL's group access: initdb --allow-group-access
	}
	if err := files.Replace(filepath.Join(c.dir, CacheFile), raw, mode); err != nil {
		return fmt.Errorf("save the dynamic configuration: %w", err)
	}
	return nil
}
