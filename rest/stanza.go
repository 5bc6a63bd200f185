package rest

import (
	"net/http"

	"github.com/tanist-ha/tanist/internal/backup"
)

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

// getStanza looks for gaps in the archive, on the timeline of this member's server.
func (h *Handler) getStanza(w http.ResponseWriter, r *http.Request) {
	checker, ok := h.BackupTool.(backup.ArchiveChecker)
	if !ok {
		writeText(w, http.StatusConflict, "this node cannot read a backup repository")
		return
	}
	st := h.Node.Status()
	if st.Cluster.Initialize == nil || st.Observed.SQL == nil || st.Observed.SQL.InRecovery {
		writeText(w, http.StatusConflict, "its server is not running as the primary")
		return
	}
	window, err := checker.CheckArchive(r.Context(), st.Settings.Postgres.Backup, backup.WindowQuery{
		SystemID: st.Cluster.Initialize.SystemID, Timeline: st.Observed.SQL.Timeline,
		LastArchived: r.URL.Query().Get("last"),
	})
	writeOutcome(w, http.StatusOK, err, func() map[string]backup.Window {
		return map[string]backup.Window{"window": window}
	})
}
