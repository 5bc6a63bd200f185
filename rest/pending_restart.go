package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/restjson"
)

// applyTimeout bounds how long a request waits for the latest settings to reach the server.
const applyTimeout = 5 * time.Second

// getPendingRestart reports which settings wait for a restart.
func (h *Handler) getPendingRestart(w http.ResponseWriter, r *http.Request) {
	pending := h.pendingRestart(r.Context())
	h.awaitPublished(r.Context())
	writeJSON(w, http.StatusOK, pending)
}

// pendingRestart returns the settings that wait for a restart after all changes that were made
// before the call, in the store or by a reload.
func (h *Handler) pendingRestart(ctx context.Context) restjson.PendingRestart {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	obs, err := h.observeLatestSettings(ctx)
	if err != nil {
		return restjson.PendingRestart{Problem: err.Error(), Changes: pendingChanges(h.status().Observed)}
	}
	return restjson.PendingRestart{Confirmed: true, Changes: pendingChanges(obs)}
}

// observeLatestSettings lets the node read the store, apply the settings, and observe the server.
// Each step begins after the one before it has ended.
func (h *Handler) observeLatestSettings(ctx context.Context) (obs postgres.Observation, err error) {
	if _, err := h.Node.Submit(ctx, ha.Refresh{}); err != nil {
		return obs, errors.New("it has not read the DCS: " + cmp.Or(h.status().StoreProblem, err.Error()))
	}
	if st, err := h.Node.Wait(ctx, func(st *ha.Status) bool { return st.Unapplied == "" }); err != nil {
		if st != nil && st.Unapplied != "" {
			return obs, errors.New(st.Unapplied)
		}
		return obs, fmt.Errorf("it has not applied its settings: %w", err)
	}
	look, err := ha.Ask(ctx, h.Node, ha.Look{})
	switch obs = look.Observed; {
	case err != nil:
		return obs, fmt.Errorf("it has not observed its server: %w", err)
	case obs.Postmaster == nil && h.status().Task == string(postgres.TaskStart):
		return obs, errors.New("its server is starting") // perhaps with the settings from before
	case obs.Postmaster == nil: // the next start has the latest settings
	case obs.SQL == nil, obs.Unopened != nil:
		return obs, errors.New("its server does not answer: " + obs.SQLError)
	case obs.PendingUnknown:
		return obs, errors.New("it has not read the settings of its server yet")
	default:
		return obs, checkNothingPostponed(obs)
	}
	return obs, nil
}

// checkNothingPostponed fails while changes that may need a restart are kept from the server.
func checkNothingPostponed(obs postgres.Observation) error {
	for _, message := range obs.LeftOut {
		if strings.Contains(message, inspection.PostponedPhrase) {
			return errors.New(message)
		}
	}
	return nil
}

// pendingChanges is nil if no setting waits for a restart.
func pendingChanges(obs postgres.Observation) (changes map[string]dcs.PendingChange) {
	for name, change := range obs.PendingRestart {
		if changes == nil {
			changes = map[string]dcs.PendingChange{}
		}
		changes[name] = dcs.PendingChange{OldValue: change[0], NewValue: change[1]}
	}
	return changes
}
