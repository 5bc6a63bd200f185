package doctor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
)

const (
	// restAfterPass makes a check that passes run once a minute: a server may log each login.
	restAfterPass = time.Minute - recheckInterval/2
	// peersPerTurn is how many members that covers, so that logins are linear in the members.
	peersPerTurn = 2
	// recheckInterval is the time until a check that has failed is repeated.
	recheckInterval = 10 * time.Second
	// rewindPatience is longer than a primary stays closed after a crash in synchronous mode,
	// before it reports that.
	rewindPatience = 40 * time.Second
)

// Watch repeats the checks of logins and certificates until ctx ends, and gives their findings to
// the node.
func (m *Member) Watch(ctx context.Context) {
	w := watcher{m: m}
	tick := time.NewTicker(recheckInterval)
	defer tick.Stop()
	for {
		w.round(ctx, time.Now())
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// watcher remembers the results of earlier rounds.
type watcher struct {
	m               *Member
	contacts        []watched
	certificatesDue time.Time
	turnDue         time.Time
	lastInTurn      string // the name of a member
}

// watched is what is known of one contact.
type watched struct {
	contact
	rests        bool      // until its next turn
	failingSince time.Time // zero unless all attempts since then have failed
	reported     Check     // has findings once a failure has lasted
}

func (w *watcher) round(ctx context.Context, now time.Time) {
	if !now.Before(w.certificatesDue) {
		w.watchCertificates(ctx, now)
	}
	if st := w.m.Node.Status(); isSettled(st) {
		w.watchContacts(ctx, now, st)
	}
}

// isSettled reports whether the member runs in a cluster with a leader. While it starts, is cloned
// or changes its role, its own work reports what fails.
func isSettled(st *ha.Status) bool {
	return st.State == dcs.StateRunning && st.Task == "" && !st.ShuttingDown && st.Cluster.Leader != nil
}

func (w *watcher) watchCertificates(ctx context.Context, now time.Time) {
	limited, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	check, _ := w.m.refreshCertificates(limited)
	if ctx.Err() != nil {
		return
	}
	// Those that were kept count too: a finding does not end because the server is down.
	findings := judgeCertificates(time.Now(), w.m.Certificates())
	for _, f := range check.Findings {
		if f.Kind == finding.CertificateUnreadable || f.Kind == finding.CertificateOverridden {
			findings = append(findings, f)
		}
	}
	w.m.Node.SetFindings("certificates", findings...)
	isUrgent := slices.ContainsFunc(findings, func(f finding.Finding) bool {
		return f.Kind != finding.CertificateExpires && f.Kind != finding.CertificateOverridden
	})
	// A check that has timed out would only add to the load if it were repeated soon.
	if (check.Outcome != Unknown || limited.Err() != nil) && !isUrgent {
		w.certificatesDue = now.Add(restAfterPass)
	}
}

func (w *watcher) watchContacts(ctx context.Context, now time.Time, st *ha.Status) {
	w.follow(contactsOf(st))
	if !now.Before(w.turnDue) {
		w.turnDue = now.Add(restAfterPass)
		w.beginTurn(st)
	}
	var due []contact
	var at []int
	for i, c := range w.contacts {
		if !c.rests && (c.peer == nil || c.peer.Data.State == dcs.StateRunning) {
			due, at = append(due, c.contact), append(at, i)
		}
	}
	for i, check := range w.m.contactAll(ctx, due) {
		w.contacts[at[i]].record(now, check)
	}
	if ctx.Err() != nil {
		return
	}
	var reported []Check
	for _, c := range w.contacts {
		reported = append(reported, c.reported)
	}
	w.m.Node.SetFindings("logins", findingsOf(reported)...)
}

// beginTurn ends the rest of the contacts with the leader, with the source of a standby cluster,
// and with the next members by name. Each begins after its own name, which spreads the logins.
func (w *watcher) beginTurn(st *ha.Status) {
	var inTurn, others []string
	for _, c := range w.contacts {
		switch {
		case c.to == st.Cluster.LeaderName():
			inTurn = []string{c.to}
		case c.peer != nil:
			others = append(others, c.to)
		}
	}
	slices.Sort(others)
	others = slices.Compact(others)
	for range min(peersPerTurn-len(inTurn), len(others)) {
		next := slices.IndexFunc(others, func(name string) bool { return name > cmp.Or(w.lastInTurn, st.Name) })
		w.lastInTurn = others[max(next, 0)]
		inTurn = append(inTurn, w.lastInTurn)
	}
	for i, c := range w.contacts {
		if c.peer == nil || slices.Contains(inTurn, c.to) {
			w.contacts[i].rests = false
		}
	}
}

// follow makes the needed ones of contacts the watched ones, and keeps what is known of them.
func (w *watcher) follow(contacts []contact) {
	var next []watched
	for _, c := range contacts {
		if !c.isNeeded {
			continue
		}
		var known watched
		if i := slices.IndexFunc(w.contacts, func(o watched) bool { return o.name == c.name && o.to == c.to }); i >= 0 {
			known = w.contacts[i]
		}
		known.contact = c
		next = append(next, known)
	}
	w.contacts = next
}

// record reports a failure only when it has lasted: a new password reaches the files and the
// standbys one after the other. An unknown outcome neither begins a finding nor ends one.
func (w *watched) record(now time.Time, c Check) {
	patience := recheckInterval / 2
	if w.entersDatabase() {
		patience = rewindPatience
	}
	switch c.Outcome {
	case Passed:
		w.reported, w.failingSince, w.rests = Check{}, time.Time{}, true
	case Unknown:
		w.failingSince, w.rests = time.Time{}, w.reported.Outcome != Failed
	case Failed:
		if w.failingSince.IsZero() {
			w.failingSince = now
		}
		if now.Sub(w.failingSince) >= patience {
			w.reported = c
		}
	}
}
