package restjson

import "github.com/tanist-ha/tanist/dcs"

// PendingRestart is the response of GET /pending_restart.
type PendingRestart struct {
	// Confirmed means that the member has read the store after the request arrived, has applied the
	// settings, and has then observed its server.
	Confirmed bool `json:"confirmed"`
	// Problem says why it is not confirmed.
	Problem string `json:"problem,omitempty"`
	// Changes are the settings that wait for a restart. Without Confirmed there may be others.
	Changes map[string]dcs.PendingChange `json:"pending_restart_reason,omitempty"`
}
