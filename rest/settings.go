package rest

import (
	"net/http"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres"
)

// getSettings reports the server's active and configured settings, and the source of each.
func (h *Handler) getSettings(w http.ResponseWriter, r *http.Request) {
	if h.Parameters == nil {
		writeErrorPage(w, http.StatusNotImplemented, "this node does not know the active settings of its server")
		return
	}
	ctx, cancel := h.storeContext(r.Context()) // the server may take as long as the store
	defer cancel()
	all, err := h.Parameters(ctx)
	if err != nil {
		why := "cannot read the server's settings: " + err.Error()
		if state := h.status().State; state != dcs.StateRunning {
			why = "its server does not run (" + string(state) + ")"
		}
		writeErrorPage(w, http.StatusServiceUnavailable, why)
		return
	}
	o := originsOf(h.status())
	settings := make([]restapi.Setting, 0, len(all))
	for _, p := range all {
		s := restapi.Setting{
			Name:           p.Name,
			Runs:           p.Runs,
			Configured:     p.Wanted,
			Differs:        p.Differs,
			PendingRestart: p.Restart,
		}
		s.ConfiguredFrom = o.sourceOf(p, p.WantedFrom)
		s.RunsFrom = o.sourceOf(p, p.RunsFrom)
		if p.FreeText {
			s.Runs, s.Configured = redact.Setting(p.Name, s.Runs), redact.Setting(p.Name, s.Configured)
		}
		settings = append(settings, s)
	}
	writeJSON(w, http.StatusOK, settings)
}

// settingOrigins determines where the agent got a setting from.
type settingOrigins struct {
	cluster map[string]string // what the dynamic configuration gives; names in lower case
	used    postgres.Settings
	sync    bool // the agent manages synchronous replication
}

func originsOf(st *ha.Status) settingOrigins {
	role := postgres.RolePrimary
	if sql := st.Observed.SQL; st.Role == dcs.RoleStandbyLeader {
		role = postgres.RoleStandbyLeader
	} else if sql != nil && sql.InRecovery {
		role = postgres.RoleReplica
	}
	o := settingOrigins{used: st.Settings.Postgres.As(role), sync: st.Settings.Sync.On()}
	if c := st.Cluster.Config; c != nil {
		o.cluster = document.ClusterParameters(c.Raw, "recovery_conf", "parameters", "parameters_"+role)
	}
	return o
}

// sourceOf returns the API's name for the source of a value of p.
func (o settingOrigins) sourceOf(p postgres.Parameter, from postgres.ParameterSource) string {
	if from != postgres.FromSettings {
		return string(from)
	}
	name := strings.ToLower(p.Name)
	theirs, inCluster := o.cluster[name]
	_, segments := o.cluster["wal_keep_segments"]
	_, controlled := o.used.Controlled[name]
	used, ok := o.used.Parameters[name]
	if !ok {
		used = o.used.RecoveryConf[name]
	}
	switch {
	case o.sync && (name == "synchronous_standby_names" || name == "restart_after_crash" && !ok):
		return restapi.FromAgent
	case controlled && (inCluster || segments && name == "wal_keep_size"):
		return restapi.FromCluster
	case controlled:
		return restapi.FromDefault
	case inCluster && theirs == used:
		return restapi.FromCluster
	}
	return restapi.FromMember
}
