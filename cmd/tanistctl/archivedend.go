package main

import (
	"context"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// noticeLooks is how often a notice about unarchived WAL is read before it counts: the member key
// may be older than the last file's arrival in the archive.
const noticeLooks = 12

// awaitArchivedEnd fails unless the leader of the cluster before has archived the end of its WAL.
// That member runs as the standby leader when it has, or has tried for a minute.
func (a *app) awaitArchivedEnd(ctx context.Context, scope string, before dcs.Cluster) error {
	const hint = "do not promote the other cluster yet: it would lack rows, and this one could not follow it"
	name := leaderOf(before)
	ticks := time.NewTicker(pauseLook)
	defer ticks.Stop()
	for looks := 1; ; looks++ {
		c, err := a.load(ctx, scope)
		if err != nil {
			return err
		}
		notice := unarchivedOf(c, name)
		switch {
		case leaderOf(c) != name:
			return &hinted{refuse("the cluster is demoted, but %s no longer leads it: "+
				"the end of its WAL may not be archived", name), hint}
		case strings.HasPrefix(unarchivedOf(before, name), notice): // none, or about an older hole
			return nil
		case looks == noticeLooks:
			return &hinted{refuse("the cluster is demoted, but the end of its WAL is not archived: %s", notice),
				hint + "; tanistctl list shows this until the files are archived"}
		}
		select {
		case <-ctx.Done():
			return errAborted
		case <-ticks.C:
		}
	}
}

func unarchivedOf(c dcs.Cluster, name string) string {
	for _, m := range c.Members {
		if m.Name == name {
			return m.Data.TanistUnarchived
		}
	}
	return ""
}
