// Package configchange checks a change of the dynamic configuration where it is made: in
// edit-config, and in PATCH and PUT /config.
package configchange

import (
	"errors"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/input/document"
)

// Check refuses a change that members would not read, or that brings a value which they cannot use.
// A mistake that old has already does not block other changes, such as a pause.
func Check(old, next []byte) error {
	if err := dcs.CheckConfig(next); err != nil {
		return err
	}
	known := mistakes(old)
	added := slices.DeleteFunc(mistakes(next), func(e document.Error) bool { return slices.Contains(known, e) })
	return errors.Join(document.JoinProblems(added), document.CheckChange(old, next))
}

// mistakes are the values that members replace by others.
func mistakes(raw []byte) []document.Error {
	cluster, err := document.ClusterTree(raw)
	if err != nil {
		return nil // it has no values; members refuse it as a whole
	}
	_, report := ha.ReadSettings(cluster, document.NewTree(""))
	return slices.Concat(report.Problems, report.Replaced)
}
