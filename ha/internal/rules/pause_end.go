package rules

import (
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/input/document"
)

// isUnguardedAfterPause reports whether maintenance mode is over, and our server may still write
// without a fence. Until that ends, the end of the mode is not in effect here (safety 9.4).
func isUnguardedAfterPause(v *state.View) bool {
	return !v.Pause.Ended.IsZero() && v.MayWrite() && !v.IsGuarded()
}

// resumeConfigWrite writes the dynamic configuration without maintenance mode.
func resumeConfigWrite(v *state.View) state.WriteConfig {
	c := v.Store.Cluster.Config
	// This cannot fail: the document was already parsed as an object.
	raw, _, _ := document.Patch(c.Raw, []byte(`{"pause":null,"tanist":{"pause_until":null}}`))
	return state.WriteConfig{Prev: c.Version, Raw: raw}
}
