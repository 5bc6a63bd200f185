package settings

import "slices"

// ForMember returns the settings as they apply to the named member. The pause travels as tags,
// which Patroni and 0.1.0 respect as well.
func ForMember(s Settings, name string) Settings {
	if !slices.Contains(s.PausedMembers, name) {
		return s
	}
	t := &s.Tags
	t.NoFailover, t.NoLoadBalance, t.NoSync, t.CloneFrom = true, true, true, false
	for _, tag := range []string{"nofailover", "noloadbalance", "nosync"} {
		t.All = WithParameter(t.All, tag, any(true))
	}
	delete(t.All, "clonefrom")
	return s
}
