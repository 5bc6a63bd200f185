package operate

import (
	"context"
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/config/configchange"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/slotroom"
)

// EditConfigOptions describe a change of the dynamic configuration, the settings that all members
// share. Its documents are JSON objects.
type EditConfigOptions struct {
	// Replace, if not nil, takes the place of the whole configuration.
	Replace []byte
	// Patch, if not nil, is then merged into it. The value null removes a key:
	//
	//	{"postgresql": {"parameters": {"work_mem": "64MB", "log_statement": null}}}
	Patch []byte
	// Version, if not zero, is that of the configuration on which the change is based, from
	// [Cluster.Keys]. The change is refused if somebody has written another one since.
	Version dcs.Version
	// SkipLoginTest keeps a change of pg_hba or pg_ident even if it locks a member out.
	SkipLoginTest bool

	// Confirm, if not nil, is called after the checks. Its error ends the call, and nothing is
	// changed.
	Confirm  func() error
	Progress func(Progress)
}

// EditConfig checks a change of the dynamic configuration and stores it. It returns when the
// members use it; one that does not confirm that within seconds is reported as a [Warning]. Some
// settings of PostgreSQL then wait for [Cluster.Restart]. A change that changes nothing is reported
// as [Skipped], and a key without effect, such as a misspelled one, as a Warning.
//
// After a change of pg_hba or pg_ident, the members try their logins. If PostgreSQL rejects the
// rules, or a login has stopped working, the whole change is undone and refused as [Unsafe].
// Rules that reject all replication are refused before they are stored. Other rules that cannot be
// tested are stored with a Warning, so that a lockout can be repaired.
func (c *Cluster) EditConfig(ctx context.Context, o EditConfigOptions) error {
	return c.editConfig(ctx, configEdit{EditConfigOptions: o})
}

// configEdit is a change of the dynamic configuration, with what is needed to undo it.
type configEdit struct {
	EditConfigOptions
	// base, if not nil, is a configuration with the same effect as the stored one, to which an undo
	// returns. Without pg_hba in it, the servers would keep the rules that have failed.
	base []byte
	// revert, if not nil, takes this change out of a configuration that others have changed since.
	revert func(now []byte) ([]byte, error)
}

func (c *Cluster) editConfig(ctx context.Context, o configEdit) error {
	keys, err := c.load(ctx)
	switch {
	case err != nil:
		return err
	case keys.Config == nil:
		return refuse(WrongState, "cluster %s has no dynamic configuration yet", c.name)
	case o.Version != 0 && o.Version != keys.Config.Version:
		return concurrentConfigChange()
	}
	report := reporter(o.Progress)
	next, err := o.apply(keys.Config.Raw)
	if err == nil && document.Same(keys.Config.Raw, next) {
		report.printf(Skipped, "", "Not changed")
		return nil
	}
	if err == nil {
		err = checkConfigChange(keys, next)
	}
	if err == nil {
		err = c.reviewSettings(keys.Config.Raw, next, report)
	}
	if err != nil {
		return refuseFor(InvalidOptions, err).hinted("nothing was changed")
	}
	if !o.SkipLoginTest {
		if err := checkReplicationRule(o.based(keys), next, report); err != nil {
			return err
		}
	}
	c.reportSchedule(keys.Config.Raw, next, report)
	if err := confirm(o.Confirm); err != nil {
		return err
	}
	return c.storeConfig(ctx, keys, next, o)
}

// storeConfig writes a configuration that has passed the checks, and tests it on the members.
func (c *Cluster) storeConfig(ctx context.Context, keys dcs.Cluster, next []byte, o configEdit) error {
	report := reporter(o.Progress)
	var trial *loginTrial
	if !o.SkipLoginTest {
		trial = c.beginLoginTrial(ctx, keys, next, o)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// A write that is interrupted may be applied all the same, and would escape the trial.
	if err := c.writeConfig(context.WithoutCancel(ctx), keys.Config.Version, next); err != nil {
		return err
	}
	c.awaitApplied(ctx, keys, report)
	if trial != nil {
		if err := trial.conclude(ctx); err != nil {
			return err
		}
	}
	c.awaitExtraNames(ctx, keys, next, report)
	report.printf(Done, "", "Configuration changed")
	return nil
}

// based returns keys with base as their configuration.
func (o configEdit) based(keys dcs.Cluster) dcs.Cluster {
	if o.base != nil {
		config := *keys.Config
		config.Raw, keys.Config = o.base, &config
	}
	return keys
}

func (o EditConfigOptions) apply(raw []byte) (next []byte, err error) {
	if next = raw; o.Replace != nil {
		next = o.Replace
	}
	if o.Patch != nil {
		next, _, err = document.Patch(next, o.Patch)
	}
	return next, err
}

// checkConfigChange refuses what members could not use.
func checkConfigChange(keys dcs.Cluster, next []byte) error {
	old := keys.Config.Raw
	if err := configchange.Check(old, next); err != nil {
		return err
	}
	if _, err := sharedSettings(next); err != nil {
		return err
	}
	return slotroom.CheckChange(old, next, overview.InForce(keys), keys.Members)
}

func (c *Cluster) writeConfig(ctx context.Context, prev dcs.Version, next []byte) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	switch err := c.keys.PutConfig(ctx, prev, next); {
	case errors.Is(err, dcs.ErrConflict):
		return concurrentConfigChange()
	case err != nil:
		return withHint(fmt.Errorf("write the dynamic configuration: %w", err),
			"check with show-config whether it was applied before trying again")
	}
	return nil
}

func concurrentConfigChange() *Refusal {
	return refuse(Conflict, "Config modification aborted due to concurrent changes")
}

// awaitApplied returns once the members use the stored configuration, and their keys show it. A
// member that does not confirm this is no error: its watch delivers the change later.
func (c *Cluster) awaitApplied(ctx context.Context, keys dcs.Cluster, report reporter) {
	answers := c.askPending(ctx, keys.Members, askOnce)
	for _, m := range keys.Members {
		if a := answers[m.Name]; a.problem != nil && !a.isUnable() && ctx.Err() == nil {
			report.printf(Warning, m.Name, "member %s has not confirmed the change: %v", m.Name, a.problem)
		}
	}
}
