package instance

import (
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres/instance/internal/archive"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/staging"
)

// keptBySwitches describes the directories of restores and upgrades.
var keptBySwitches = map[staging.KeptKind]inspection.Kept{
	staging.KeptCopy: {
		What:   "the copy of a restore",
		Remedy: "unless that restore is still needed, run tanistctl restore --cancel",
	},
	staging.KeptPrepared: {
		What:   "a restored copy, which blocks other restores,",
		Remedy: "unless a tanistctl restore is still running, run tanistctl restore --cancel", IsInTheWay: true,
	},
	staging.KeptFormer: {
		What:   "the data from before a restore or its rollback",
		Remedy: "when you no longer need a rollback, run tanistctl restore --finish",
	},
	staging.KeptUpgrade: {
		What: "the work files of a major upgrade",
		Remedy: "run tanistctl upgrade --finish after an upgrade, or tanistctl upgrade --cancel after an " +
			"interrupted check",
	},
	staging.KeptOldVersion: {
		What:   "the data of another major version",
		Remedy: "when you no longer need a rollback, run tanistctl upgrade --finish",
	},
}

func (s inspector) Kept() (all []inspection.Kept) {
	for _, k := range s.i.upgrades.Kept() {
		described := keptBySwitches[k.Kind]
		described.Paths = k.Paths
		all = append(all, described)
	}
	d := s.i.data
	add := func(what, when string, paths ...string) {
		for _, path := range paths {
			if len(disk.Glob(path, "*")) > 0 {
				all = append(all, inspection.Kept{
					Paths: []string{path}, What: what, Remedy: when + ", run rm -r " + shellwords.Quote(path),
				})
			}
		}
	}
	add("WAL that a rewind or a clone has discarded", "when you need none of its rows", d.Beside(".diverged"))
	add("the only copy of unarchived WAL", "the agent deletes it once it is archived; to accept a gap in the archive",
		disk.Glob(d.Beside(datadir.UnarchivedSuffix), "*")...)
	add("copies of .partial WAL files that the archive did not take", "unless you want to examine them",
		d.Beside(archive.SkippedSuffix))
	add("the data of a failed bootstrap", "when you know why it has failed", d.Base()+".failed")
	for _, wal := range []string{d.Beside(".wal"), d.LinkedWAL()} {
		if wal != "" {
			add("WAL that was left without its data directory", "if no cluster on an unmounted volume needs it",
				disk.Siblings(filepath.Clean(wal), ".left-*")...)
		}
	}
	return all
}
