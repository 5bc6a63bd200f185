package slots

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// configuredPrefix marks the record of a slot that was created because the configuration names it.
// No slot name can contain it, so releases that know only member slots ignore such a record.
const configuredPrefix = "="

// Load reads the file. Without it, only slots named after a member count as ours.
func (k *Manager) Load() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.createdHere = map[string]bool{}
	raw, err := os.ReadFile(k.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		k.Log.Warn("the record of the replication slots that were created here cannot be read", "error", err)
	}
	for name := range strings.FieldsSeq(string(raw)) {
		k.createdHere[name] = true
	}
}

// CreatedHere reports whether a slot was made here for a member, or because the configuration names
// it.
func (k *Manager) CreatedHere(slot string) (forMember, forName bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.createdHere[slot], k.createdHere[configuredPrefix+slot]
}

// remember records slots that are being created here. It forgets those that no longer exist,
// because a later slot of that name is not ours. have lists the existing slots, or is nil if they
// are unknown.
func (k *Manager) remember(have map[string]bool, making []string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	made := maps.Clone(k.createdHere)
	maps.DeleteFunc(made, func(name string, _ bool) bool {
		return have != nil && !have[strings.TrimPrefix(name, configuredPrefix)]
	})
	for _, n := range making {
		made[n] = true
	}
	if maps.Equal(made, k.createdHere) {
		return nil
	}
	if err := k.write(made); err != nil {
		return err
	}
	k.createdHere = made
	return nil
}

func (k *Manager) write(made map[string]bool) error {
	return disk.Write(k.File, []byte(strings.Join(slices.Sorted(maps.Keys(made)), "\n")+"\n"), 0o600)
}

// EnsureFile writes the file again if it is gone, and reports whether it was. Without it, the next
// agent would never drop the slot of a member that has left.
func (k *Manager) EnsureFile() (lost bool, err error) {
	if disk.SurelyExists(k.File) { // without the lock: observations need that, also while the disk hangs
		return false, nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.createdHere) == 0 || disk.SurelyExists(k.File) {
		return false, nil
	}
	return true, k.write(k.createdHere)
}
