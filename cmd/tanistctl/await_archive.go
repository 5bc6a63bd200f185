package main

import (
	"context"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// unarchivedPolls is how many times a notice about unarchived WAL is read before it is trusted. The
// member key may have been written before the last file reached the archive.
const unarchivedPolls = 12

// awaitFinalWALArchived fails unless the leader in before has archived the end of its WAL. That
// member runs as the standby leader once it has done so, or has tried for a minute.
func (a *app) awaitFinalWALArchived(ctx context.Context, scope string, before dcs.Cluster) error {
	const hint = "do not promote the other cluster yet: it would lack rows, and this one could not follow it"
	name := leaderOf(before)
	ticks := time.NewTicker(storePollInterval)
	defer ticks.Stop()
	for polls := 1; ; polls++ {
		c, err := a.load(ctx, scope)
		if err != nil {
			return err
		}
		notice := unarchivedNotice(c, name)
		switch {
		case leaderOf(c) != name:
			return &hintedError{refuse("the cluster is demoted, but %s no longer leads it: "+
				"the end of its WAL may not be archived", name), hint}
		case strings.HasPrefix(unarchivedNotice(before, name), notice): // none, or about an older gap
			return nil
		case polls == unarchivedPolls:
			return &hintedError{refuse("the cluster is demoted, but the end of its WAL is not archived: %s", notice),
				hint + "; tanistctl list shows this until the files are archived"}
		}
		select {
		case <-ctx.Done():
			return errAborted
		case <-ticks.C:
		}
	}
}

func unarchivedNotice(c dcs.Cluster, name string) string {
	for _, m := range c.Members {
		if m.Name == name {
			return m.Data.TanistUnarchived
		}
	}
	return ""
}
