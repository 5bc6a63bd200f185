package rest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/configchange"
	"github.com/tanist-ha/tanist/internal/cluster/slotroom"
)

// getConfig returns the dynamic configuration as the store holds it: the order of its keys is the
// same on all members, which tools that hash it rely on. Without the store, the last known one is
// better than none.
func (h *Handler) getConfig(w http.ResponseWriter, r *http.Request) {
	c, err := h.load(r.Context())
	if err != nil {
		c = h.status().Cluster
	}
	if c.Config == nil {
		page(w, http.StatusBadGateway, "there is no dynamic configuration")
		return
	}
	if known := h.status().Cluster.Config; known == nil || known.Version != c.Config.Version {
		_ = h.refresh(r) // the client may count on what it is shown; a failure is no reason to show nothing
	}
	rawJSON(w, http.StatusOK, c.Config.Raw)
}

// patchConfig merges the body into the dynamic configuration, if nobody else changes it meanwhile.
func (h *Handler) patchConfig(w http.ResponseWriter, r *http.Request) {
	if h.refuseFixed(w) {
		return
	}
	patch, ok := readObject(w, r)
	if !ok {
		return
	}
	c, err := h.load(r.Context())
	if err != nil {
		page(w, http.StatusServiceUnavailable, "the store does not answer: "+err.Error())
		return
	}
	if c.Config == nil {
		page(w, http.StatusServiceUnavailable, "there is no dynamic configuration to patch")
		return
	}
	merged, changed, err := h.Patch(c.Config.Raw, patch)
	if err != nil {
		page(w, http.StatusBadRequest, "merge: "+err.Error())
		return
	}
	if !changed {
		h.confirmConfig(w, r, c.Config.Raw)
		return
	}
	if h.refuseUnusable(w, c.Config, merged) {
		return
	}
	ctx, cancel := h.storeContext(r.Context())
	defer cancel()
	switch err := h.Store.PutConfig(ctx, c.Config.Version, merged); {
	case errors.Is(err, dcs.ErrConflict):
		page(w, http.StatusConflict, "somebody else changed the dynamic configuration meanwhile: try again")
	case errors.Is(err, dcs.ErrUnknown):
		page(w, http.StatusServiceUnavailable, "the store did not answer in time, and may have applied the change: read the configuration again")
	case err != nil:
		page(w, http.StatusServiceUnavailable, "write the dynamic configuration: "+err.Error())
	default:
		h.Logger.Info("dynamic configuration patched", "keys", keysOf(patch), "client", r.RemoteAddr)
		h.confirmConfig(w, r, merged)
	}
}

// namedKeys bounds how many keys of a change are logged.
const namedKeys = 20

// keysOf names what a patch sets or removes, for the log. Values are left out: commands and
// connection strings hold passwords.
func keysOf(patch []byte) string {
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
	if more := len(keys) - namedKeys; more > 0 {
		keys = append(keys[:namedKeys], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(keys, ", ")
}

// refuseFixed answers for a node that takes no notice of the dynamic configuration: a 200 would
// promise a change.
func (h *Handler) refuseFixed(w http.ResponseWriter) bool {
	fixed := h.status().Settings.Fixed
	if fixed {
		page(w, http.StatusNotImplemented, "the settings of this node are fixed by its program, and the dynamic configuration does not change them")
	}
	return fixed
}

// refuseUnusable answers a change that no member could use. old may be nil.
func (h *Handler) refuseUnusable(w http.ResponseWriter, old *dcs.Config, raw []byte) bool {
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
		page(w, http.StatusRequestEntityTooLarge, "nothing was changed: "+err.Error())
	} else if err != nil {
		page(w, http.StatusBadRequest, "nothing was changed: "+err.Error())
	}
	return err != nil
}

// putAttempts bounds how often a replacement is tried against others who write at the same time.
const putAttempts = 3

// putConfig replaces the dynamic configuration, whatever it was.
func (h *Handler) putConfig(w http.ResponseWriter, r *http.Request) {
	if h.refuseFixed(w) {
		return
	}
	raw, ok := readObject(w, r)
	if !ok || h.refuseUnusable(w, h.status().Cluster.Config, raw) {
		return
	}
	var err error
	for range putAttempts {
		if err = h.replaceConfig(r, raw); !errors.Is(err, dcs.ErrConflict) {
			break
		}
	}
	if err != nil {
		page(w, http.StatusBadGateway, "write the dynamic configuration: "+err.Error())
		return
	}
	h.Logger.Info("dynamic configuration replaced", "client", r.RemoteAddr)
	h.confirmConfig(w, r, raw)
}

func (h *Handler) replaceConfig(r *http.Request, raw []byte) error {
	c, err := h.load(r.Context())
	if err != nil {
		return err
	}
	var prev dcs.Version
	if c.Config != nil {
		if sameJSON(c.Config.Raw, raw) {
			return nil
		}
		prev = c.Config.Version
	}
	ctx, cancel := h.storeContext(r.Context())
	defer cancel()
	return h.Store.PutConfig(ctx, prev, raw)
}

// sameJSON reports whether two documents have the same value.
func sameJSON(a, b []byte) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}
