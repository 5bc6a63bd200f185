package rules

import (
	"encoding/json"
	"strings"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// marshalScheduledRestart formats a scheduled restart for the member key. It returns nil if there
// is none.
func marshalScheduledRestart(s *state.ScheduledRestart) json.RawMessage {
	if s == nil {
		return nil
	}
	doc := map[string]any{
		"schedule":              isotime.Format(s.At),
		"postmaster_start_time": strings.Replace(isotime.Format(s.Started), "T", " ", 1),
	}
	if s.If.Role != "" {
		doc["role"] = s.If.Role
	}
	if s.If.Below != 0 {
		doc["postgres_version"] = postgres.Version(s.If.Below).String()
	}
	if s.If.Pending {
		doc["restart_pending"] = true
	}
	if s.Timeout != 0 {
		doc["timeout"] = int(s.Timeout.Seconds())
	}
	raw, _ := json.Marshal(doc) // plain values: cannot fail
	return raw
}

// hasOrder reports whether an order of that kind is being carried out.
func hasOrder(v *state.View, what state.OrderKind) bool {
	return v.Order != nil && v.Order.What == what
}

// nextOrderCommand is the oldest pending command to restart, cancel a restart or reinitialize, or
// nil.
func nextOrderCommand(v *state.View) *state.PendingCommand {
	for i := range v.Commands {
		c := &v.Commands[i]
		if v.Order != nil && v.Order.Command == c.ID {
			continue
		}
		switch c.Command.(type) {
		case state.Restart, state.CancelRestart, state.Reinitialize:
			return c
		}
	}
	return nil
}
