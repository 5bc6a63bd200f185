// Package configchange checks a change of the dynamic configuration where it is made: in
// edit-config, and in PATCH and PUT /config.
package configchange

import (
	"errors"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// Check refuses a change that members would not read, or that adds a value they cannot use. A
// mistake that is already in old does not block other changes, such as a pause.
func Check(old, next []byte) error {
	if err := dcs.CheckConfig(next); err != nil {
		return err
	}
	known := invalidValues(old)
	added := slices.DeleteFunc(invalidValues(next), func(e document.Error) bool { return slices.Contains(known, e) })
	return errors.Join(document.JoinProblems(added), document.CheckChange(old, next), checkSchedule(old, next))
}

// invalidValues lists the values of raw that members would replace.
func invalidValues(raw []byte) []document.Error {
	cluster, err := document.ClusterTree(raw)
	if err != nil {
		return nil // members refuse it as a whole
	}
	_, report := ha.ReadSettings(cluster, document.NewTree(""))
	return slices.Concat(report.Problems, report.Replaced)
}

// checkSchedule refuses new mistakes in the backup schedule. The node's reader does not see them,
// because it links no parser of cron expressions.
func checkSchedule(old, next []byte) (err error) {
	_, known := schedule.Parse(overview.SettingsOf(&dcs.Config{Raw: old}).Backups)
	_, problems := schedule.Parse(overview.SettingsOf(&dcs.Config{Raw: next}).Backups)
	for _, p := range problems {
		if !slices.Contains(known, p) {
			err = errors.Join(err, p)
		}
	}
	return err
}
