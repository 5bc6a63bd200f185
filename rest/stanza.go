package rest

import "net/http"

// postStanza prepares pgBackRest's repository, or checks that this member reaches it.
func (h *Handler) postStanza(w http.ResponseWriter, r *http.Request) {
	if h.BackupTool == nil {
		writeErrorPage(w, http.StatusNotImplemented, "this node does not take backups")
		return
	}
	st := h.Node.Status()
	err := h.BackupTool.Prepare(r.Context(), st.Settings.Postgres.Backup, st.Leads(h.Node.Now()))
	writeOutcome(w, http.StatusOK, err, func() map[string]string { return map[string]string{"stanza": "ready"} })
}
