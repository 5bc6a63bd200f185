package rest

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// postRestart restarts the server of this node, now or later. It responds when the server accepts
// connections again.
func (h *Handler) postRestart(w http.ResponseWriter, r *http.Request) {
	body, ok := readOptionalBody(w, r)
	if !ok {
		return
	}
	h.Logger.Info("received a request", "action", "restart",
		"filters", slices.Sorted(maps.Keys(body)), "client", r.RemoteAddr)
	cmd, resp := h.parseRestart(body)
	if resp == (finalResponse{}) {
		resp = h.restart(w, r, cmd)
	}
	h.Logger.Info("answered a request", "action", "restart", "code", resp.code, "answer", resp.text)
	writeText(w, resp.code, resp.text)
}

func (h *Handler) restart(w http.ResponseWriter, r *http.Request, cmd ha.Restart) finalResponse {
	// The client may just have changed a setting through another member. A restart may also be the
	// remedy for a server that takes no settings, so it is tried in any case.
	problem := ""
	if cmd.At.IsZero() {
		problem = h.pendingRestart(r.Context()).Problem
	}
	a, err := h.submit(w, r, cmd)
	switch {
	case err != nil:
		return finalResponse{code: http.StatusServiceUnavailable, text: "the node does not answer: " + err.Error()}
	case a.Refused != "" && cmd.If.Pending && problem != "":
		return finalResponse{
			code: http.StatusServiceUnavailable,
			text: a.Refused + "; a restart may be pending anyway: " + problem,
		}
	case a.Refused != "" && !cmd.At.IsZero() && h.status().ScheduledRestart != nil:
		return finalResponse{code: http.StatusConflict, text: a.Refused}
	case a.Refused != "":
		return finalResponse{code: http.StatusServiceUnavailable, text: a.Refused}
	case !cmd.At.IsZero():
		return finalResponse{code: http.StatusAccepted, text: "Restart scheduled"}
	}
	return finalResponse{code: http.StatusOK, text: "restarted successfully"}
}

// parseRestart parses the conditions of a restart. It rejects unknown ones: ignoring one could
// restart a server that the client meant to exclude.
func (h *Handler) parseRestart(body map[string]any) (cmd ha.Restart, no finalResponse) {
	bad := func(s string) finalResponse { return finalResponse{code: http.StatusBadRequest, text: s} }
	if _, later := body["schedule"]; later && h.status().Settings.Paused {
		return cmd, finalResponse{
			code: http.StatusInternalServerError,
			text: "Can't schedule restart in the paused state",
		}
	}
	for _, key := range slices.Sorted(maps.Keys(body)) {
		switch value := body[key]; key {
		case "restart_pending":
			cmd.If.Pending = true // the key counts, whatever its value
		case "schedule":
			if cmd.At, no = parseSchedule("restart", fmt.Sprint(value), h.Node.Now()); no != (finalResponse{}) {
				return cmd, no
			}
		case "role":
			cmd.If.Role = dcs.Role(fmt.Sprint(value))
			if !slices.Contains([]dcs.Role{dcs.RolePrimary, dcs.RoleStandbyLeader, dcs.RoleReplica}, cmd.If.Role) {
				return cmd, bad("PostgreSQL role should be either primary, standby_leader, or replica")
			}
		case "postgres_version":
			below, err := restapi.ParseRelease(fmt.Sprint(value))
			if err != nil {
				return cmd, bad(err.Error())
			}
			cmd.If.Below = int(below)
		case "timeout":
			timeout, err := restapi.ParseTimeout(value)
			if err != nil {
				return cmd, bad(err.Error())
			}
			cmd.Timeout = timeout
		default:
			return cmd, bad("Unknown filter for the scheduled restart: " + key)
		}
	}
	return cmd, finalResponse{}
}

// deleteRestart withdraws the restart that is scheduled.
func (h *Handler) deleteRestart(w http.ResponseWriter, r *http.Request) {
	a, err := h.submit(w, r, ha.CancelRestart{})
	switch {
	case err != nil:
		writeText(w, http.StatusServiceUnavailable, "the node does not answer: "+err.Error())
	case a.Refused != "":
		writeText(w, http.StatusNotFound, a.Refused)
	default:
		h.Logger.Info("scheduled restart deleted", "client", r.RemoteAddr)
		writeText(w, http.StatusOK, "scheduled restart deleted")
	}
}

// postReinitialize clones the data of this node again. It responds once that has begun.
func (h *Handler) postReinitialize(w http.ResponseWriter, r *http.Request) {
	body, ok := readOptionalBody(w, r)
	if !ok {
		return
	}
	cmd := ha.Reinitialize{Force: isOn(body["force"]), FromLeader: isOn(body["from_leader"])}
	h.Logger.Info("received a request", "action", "reinitialize",
		"force", cmd.Force, "from_leader", cmd.FromLeader, "client", r.RemoteAddr)
	a, err := h.submit(w, r, cmd)
	switch {
	case err != nil:
		writeText(w, http.StatusServiceUnavailable, "the node does not answer: "+err.Error())
	case a.Refused != "":
		h.Logger.Info("refused a request", "action", "reinitialize", "answer", a.Refused)
		writeText(w, http.StatusServiceUnavailable, a.Refused)
	default:
		writeText(w, http.StatusOK, "reinitialize started")
	}
}

// isOn parses a boolean of a request body by its text, as Patroni does. Invalid values are false.
func isOn(value any) bool {
	on, _ := document.BoolOf(fmt.Sprint(value))
	return on
}

// submit sends a command to the node and waits for its reply, however long the server takes to stop
// and start, and for the member key. It then extends the write deadline, which is meant for
// immediate responses.
func (h *Handler) submit(
	w http.ResponseWriter, r *http.Request, c ha.CommandFor[ha.OrderReply],
) (ha.OrderReply, error) {
	a, err := ha.Ask(r.Context(), h.Node, c)
	if err == nil && a.Refused == "" {
		h.awaitPublished(r.Context())
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	return a, err
}

// readOptionalBody reads a body that may be empty. If it is not a JSON object, an error response
// has been sent and ok is false.
func readOptionalBody(w http.ResponseWriter, r *http.Request) (body map[string]any, ok bool) {
	raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	if err == nil && len(raw) > 0 {
		err = json.Unmarshal(raw, &body)
	}
	if err != nil {
		writeErrorPage(w, http.StatusBadRequest, "the body is not a JSON object: "+err.Error())
	}
	return body, err == nil
}
