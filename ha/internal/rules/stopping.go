package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// orderly completes a fast stop: it waits for the receivers of members, as long as a hand-over may
// wait for them, and for nobody else who replicates.
func orderly(now time.Time, v *state.View, t postgres.Task) postgres.Task {
	t.Patience = v.Settings.HandoverTimeout
	t.KeepAside = v.Shutdown.IsZero() && !v.Settings.Paused && !MemberPaused(v) // else follow.archive does not run
	if t.By.IsZero() && v.HoldsKey() {
		t.Heirs = heirs(v, "")
	}
	if limit := v.Settings.PrimaryStopTimeout; limit > 0 && t.By.IsZero() && v.HoldsKey() && v.Settings.Sync.On() {
		t.By = now.Add(limit + limit/2) // it is ended at once when two thirds of that have passed
	}
	for i := range v.Store.Cluster.Members {
		if name := v.Store.Cluster.Members[i].Name; name != v.Self.Name {
			t.Receivers = append(t.Receivers, name)
		}
	}
	return t
}

// archivePatience is how long a server may archive after its last checkpoint, and how long its
// files are archived after its end, while another member leads: the cluster is one member short
// meanwhile.
const archivePatience = 5 * time.Minute

// finish lets a server that was shut down archive the rest of its log, in a bounded wait (safety
// 7.2 and 15). While nobody else leads, this node may be needed: it is given no more time than a
// standby has to take over.
func finish(now time.Time, v *state.View) Verdict {
	t := v.Task
	end, why := t.PhaseAt.Add(archivePatience), "it has had five minutes to archive its WAL"
	if v.HoldsKey() || v.IsVacant() && v.Shutdown.IsZero() {
		since := t.PhaseAt
		if v.IsVacant() && v.Vacancy.Since.After(since) {
			since = v.Vacancy.Since
		}
		if soon := since.Add(v.Settings.HandoverTimeout); soon.Before(end) {
			end, why = soon, "nobody else leads"
		}
	}
	text := "the server has shut down, and sends and archives the end of its WAL"
	if t.Text != "" {
		text += ": " + t.Text
	}
	switch {
	case t.Cancelled != "":
		return wait("the server has shut down, and its last processes are being stopped: %s", t.Cancelled)
	case v.Before(now, end):
		return wait("%s", text).until(end)
	}
	return act("the server has shut down; no longer waiting for it: "+why, state.CancelTask{Task: t.ID, Cause: why})
}
