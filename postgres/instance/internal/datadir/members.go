package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// membersSuffix names the record of the other members. It is outside of the data directory, so that
// a backup or a copy does not wait for the cluster that it came from.
const membersSuffix = ".members"

// KnowsMembers reports whether that record exists.
func (d *Dir) KnowsMembers() (bool, error) { return disk.Lookup(d.Beside(membersSuffix)) }

// ReadMembers returns the recorded members; none if there is no record.
func (d *Dir) ReadMembers() (all []postgres.Upstream, err error) {
	raw, err := os.ReadFile(d.Beside(membersSuffix))
	if err == nil {
		err = json.Unmarshal(raw, &all)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read %s: %w (hint: delete it if no member runs with another DCS)",
			d.Beside(membersSuffix), err)
	}
	return all, nil
}

// WriteMembers replaces the record.
func (d *Dir) WriteMembers(all []postgres.Upstream) error {
	raw, err := json.Marshal(all)
	if err == nil {
		_, err = disk.WriteIfChanged(d.Beside(membersSuffix), raw, 0o600)
	}
	return err
}
