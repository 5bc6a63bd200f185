package rest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/configchange"
	"github.com/tanist-ha/tanist/internal/config/slotroom"
)

// getConfig returns the dynamic configuration exactly as stored, so that its keys are in the same
// order on all members. Tools that hash it rely on that. If the store is unreachable, it returns
// the last known one.
func (h *Handler) getConfig(w http.ResponseWriter, r *http.Request) {
	c, err := h.loadWithConfig(r.Context(), h.loadForReader)
	if err != nil {
		c = h.status().Cluster
	}
	if c.Config == nil {
		writeErrorPage(w, http.StatusBadGateway, "there is no dynamic configuration")
		return
	}
	h.awaitSettings(r, c) // the client may rely on what it is shown being in effect
	writeRawJSON(w, http.StatusOK, c.Config.Raw)
}

// patchConfig merges the body into the dynamic configuration. It fails on a concurrent change.
func (h *Handler) patchConfig(w http.ResponseWriter, r *http.Request) {
	if h.rejectIfSettingsFixed(w) {
		return
	}
	patch, ok := readJSONObject(w, r)
	if !ok {
		return
	}
	c, err := h.loadWithConfig(r.Context(), h.load)
	if err != nil {
		writeErrorPage(w, http.StatusServiceUnavailable, "the DCS does not answer: "+err.Error())
		return
	}
	if c.Config == nil {
		writeErrorPage(w, http.StatusServiceUnavailable, "there is no dynamic configuration to patch")
		return
	}
	merged, changed, err := h.Patch(c.Config.Raw, patch)
	if err != nil {
		writeErrorPage(w, http.StatusBadRequest, "merge: "+err.Error())
		return
	}
	if !changed {
		h.confirmConfig(w, r, c.Config.Raw)
		return
	}
	if h.rejectInvalidConfig(w, c.Config, merged) {
		return
	}
	switch err := h.storeConfig(w, r, c, merged); {
	case errors.Is(err, errLockout):
		writeLockout(w, err)
	case errors.Is(err, dcs.ErrConflict):
		writeErrorPage(w, http.StatusConflict, "somebody else changed the dynamic configuration meanwhile: try again")
	case errors.Is(err, dcs.ErrUnknown):
		writeErrorPage(w, http.StatusServiceUnavailable,
			"the DCS did not answer in time, and may have applied the change: read the configuration again")
	case err != nil:
		writeErrorPage(w, http.StatusServiceUnavailable, "write the dynamic configuration: "+err.Error())
	default:
		h.Logger.Info("dynamic configuration patched", "keys", patchedKeys(patch), "client", r.RemoteAddr)
		h.confirmConfig(w, r, merged)
	}
}

// loadWithConfig reads the store. The first leader of a cluster serves clients a moment before it
// has written /config, so that write is waited for, for retry_timeout at most.
func (h *Handler) loadWithConfig(
	ctx context.Context, load func(context.Context) (dcs.Cluster, error),
) (dcs.Cluster, error) {
	c, err := load(ctx)
	if err != nil || c.Config != nil || c.Leader == nil {
		return c, err
	}
	wait, cancel := h.storeContext(ctx)
	defer cancel()
	// After a timeout, too, the second read has the answer.
	_, _ = h.Node.Wait(wait, func(st *ha.Status) bool { return st.Cluster.Config != nil })
	return load(ctx)
}

// maxLoggedKeys bounds how many keys of a change are logged.
const maxLoggedKeys = 20

// patchedKeys lists the keys that a patch sets or removes, for logging. Values are left out,
// because commands and connection strings may contain passwords.
func patchedKeys(patch []byte) string {
	var doc map[string]any
	if json.Unmarshal(patch, &doc) != nil {
		return ""
	}
	var keys []string
	var walk func(prefix string, m map[string]any)
	walk = func(prefix string, m map[string]any) {
		for _, k := range slices.Sorted(maps.Keys(m)) {
			if sub, ok := m[k].(map[string]any); ok && len(sub) > 0 {
				walk(prefix+k+".", sub)
			} else {
				keys = append(keys, prefix+k)
			}
		}
	}
	walk("", doc)
	if more := len(keys) - maxLoggedKeys; more > 0 {
		keys = append(keys[:maxLoggedKeys], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(keys, ", ")
}

// rejectIfSettingsFixed responds with 501 if the node ignores the dynamic configuration. A 200
// would promise a change.
func (h *Handler) rejectIfSettingsFixed(w http.ResponseWriter) bool {
	fixed := h.status().Settings.Fixed
	if fixed {
		writeErrorPage(w, http.StatusNotImplemented,
			"the settings of this node are fixed by the embedding program, and the dynamic configuration does not "+
				"change them")
	}
	return fixed
}

// rejectInvalidConfig responds with an error if no member could use raw. old may be nil.
func (h *Handler) rejectInvalidConfig(w http.ResponseWriter, old *dcs.Config, raw []byte) bool {
	if old == nil {
		old = &dcs.Config{}
	}
	err := configchange.Check(old.Raw, raw)
	if st := h.status(); err == nil {
		err = slotroom.CheckChange(old.Raw, raw, st.Settings, st.Cluster.Members)
	}
	if err == nil && h.Check != nil {
		err = h.Check(raw)
	}
	if errors.Is(err, dcs.ErrTooLarge) {
		writeErrorPage(w, http.StatusRequestEntityTooLarge, "nothing was changed: "+err.Error())
	} else if err != nil {
		writeErrorPage(w, http.StatusBadRequest, "nothing was changed: "+err.Error())
	}
	return err != nil
}

// putConfigAttempts bounds the attempts of a replacement that conflicts with concurrent writes.
const putConfigAttempts = 3

// putConfig replaces the dynamic configuration, whatever it was.
func (h *Handler) putConfig(w http.ResponseWriter, r *http.Request) {
	if h.rejectIfSettingsFixed(w) {
		return
	}
	raw, ok := readJSONObject(w, r)
	if !ok || h.rejectInvalidConfig(w, h.status().Cluster.Config, raw) {
		return
	}
	var err error
	for range putConfigAttempts {
		if err = h.replaceConfig(w, r, raw); !errors.Is(err, dcs.ErrConflict) {
			break
		}
	}
	switch {
	case errors.Is(err, errLockout):
		writeLockout(w, err)
	case err != nil:
		writeErrorPage(w, http.StatusBadGateway, "write the dynamic configuration: "+err.Error())
	default:
		h.Logger.Info("dynamic configuration replaced", "client", r.RemoteAddr)
		h.confirmConfig(w, r, raw)
	}
}

func (h *Handler) replaceConfig(w http.ResponseWriter, r *http.Request, raw []byte) error {
	c, err := h.load(r.Context())
	if err != nil || c.Config != nil && sameJSON(c.Config.Raw, raw) {
		return err
	}
	return h.storeConfig(w, r, c, raw)
}

// sameJSON reports whether two documents have the same value.
func sameJSON(a, b []byte) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}
