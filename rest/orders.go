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
	"github.com/tanist-ha/tanist/internal/input/document"
)

// postRestart restarts the server of this node, now or later. It answers when clients are let in
// again.
func (h *Handler) postRestart(w http.ResponseWriter, r *http.Request) {
	body, ok := readOptional(w, r)
	if !ok {
		return
	}
	h.Logger.Info("received a request", "action", "restart", "filters", slices.Sorted(maps.Keys(body)), "client", r.RemoteAddr)
	order, no := h.parseRestart(body)
	if no == (refusal{}) {
		no = h.restart(w, r, order)
	}
	h.Logger.Info("answered a request", "action", "restart", "code", no.code, "answer", no.text)
	text(w, no.code, no.text)
}

func (h *Handler) restart(w http.ResponseWriter, r *http.Request, order ha.Restart) refusal {
	a, err := h.submit(w, r, order)
	switch {
	case err != nil:
		return refusal{code: http.StatusServiceUnavailable, text: "the node does not answer: " + err.Error()}
	case a.Refused != "" && !order.At.IsZero() && h.status().ScheduledRestart != nil:
		return refusal{code: http.StatusConflict, text: a.Refused}
	case a.Refused != "":
		return refusal{code: http.StatusServiceUnavailable, text: a.Refused}
	case !order.At.IsZero():
		return refusal{code: http.StatusAccepted, text: "Restart scheduled"}
	}
	return refusal{code: http.StatusOK, text: "restarted successfully"}
}

// parseRestart reads the conditions of a restart. What is not known is refused: the server would be
// restarted though somebody thought that it would not.
func (h *Handler) parseRestart(body map[string]any) (order ha.Restart, no refusal) {
	bad := func(s string) refusal { return refusal{code: http.StatusBadRequest, text: s} }
	if _, later := body["schedule"]; later && h.status().Settings.Paused {
		return order, refusal{code: http.StatusInternalServerError, text: "Can't schedule restart in the paused state"}
	}
	for _, key := range slices.Sorted(maps.Keys(body)) {
		switch value := body[key]; key {
		case "restart_pending":
			order.If.Pending = true // by being there, whatever its value
		case "schedule":
			if order.At, no = parseSchedule("restart", fmt.Sprint(value), h.Node.Now()); no != (refusal{}) {
				return order, no
			}
		case "role":
			order.If.Role = dcs.Role(fmt.Sprint(value))
			if !slices.Contains([]dcs.Role{dcs.RolePrimary, dcs.RoleStandbyLeader, dcs.RoleReplica}, order.If.Role) {
				return order, bad("PostgreSQL role should be either primary, standby_leader, or replica")
			}
		case "postgres_version":
			below, err := restapi.ParseRelease(fmt.Sprint(value))
			if err != nil {
				return order, bad(err.Error())
			}
			order.If.Below = int(below)
		case "timeout":
			timeout, err := restapi.ParseTimeout(value)
			if err != nil {
				return order, bad(err.Error())
			}
			order.Timeout = timeout
		default:
			return order, bad("Unknown filter for the scheduled restart: " + key)
		}
	}
	return order, refusal{}
}

// deleteRestart withdraws the restart that is scheduled.
func (h *Handler) deleteRestart(w http.ResponseWriter, r *http.Request) {
	a, err := h.submit(w, r, ha.CancelRestart{})
	switch {
	case err != nil:
		text(w, http.StatusServiceUnavailable, "the node does not answer: "+err.Error())
	case a.Refused != "":
		text(w, http.StatusNotFound, a.Refused)
	default:
		h.Logger.Info("scheduled restart deleted", "client", r.RemoteAddr)
		text(w, http.StatusOK, "scheduled restart deleted")
	}
}

// postReinitialize has the data of this node copied anew. It answers when that has begun.
func (h *Handler) postReinitialize(w http.ResponseWriter, r *http.Request) {
	body, ok := readOptional(w, r)
	if !ok {
		return
	}
	order := ha.Reinitialize{Force: isOn(body["force"]), FromLeader: isOn(body["from_leader"])}
	h.Logger.Info("received a request", "action", "reinitialize", "force", order.Force, "from_leader", order.FromLeader, "client", r.RemoteAddr)
	a, err := h.submit(w, r, order)
	switch {
	case err != nil:
		text(w, http.StatusServiceUnavailable, "the node does not answer: "+err.Error())
	case a.Refused != "":
		h.Logger.Info("refused a request", "action", "reinitialize", "answer", a.Refused)
		text(w, http.StatusServiceUnavailable, a.Refused)
	default:
		text(w, http.StatusOK, "reinitialize started")
	}
}

// isOn parses a boolean of a request body by its text, as Patroni does. Invalid values are false.
func isOn(value any) bool {
	on, _ := document.BoolOf(fmt.Sprint(value))
	return on
}

// submit hands a command to the node and waits for its answer, however long a server takes to stop
// and start: the timeout of the connection is meant for answers that are made at once.
func (h *Handler) submit(w http.ResponseWriter, r *http.Request, c ha.CommandFor[ha.OrderReply]) (ha.OrderReply, error) {
	a, err := ha.Ask(r.Context(), h.Node, c)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(answerTimeout))
	return a, err
}

// readOptional reads a body that may be left out. If it is no JSON object, the answer has been
// given and ok is false.
func readOptional(w http.ResponseWriter, r *http.Request) (body map[string]any, ok bool) {
	raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err == nil && len(raw) > 0 {
		err = json.Unmarshal(raw, &body)
	}
	if err != nil {
		page(w, http.StatusBadRequest, "the body is not a JSON object: "+err.Error())
	}
	return body, err == nil
}
