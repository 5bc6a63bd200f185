package document

// PatchMap merges src into dest by Patroni's rules, which hold for configuration files, the
// environment and PATCH /config alike: null removes a key; a mapping is merged into a mapping;
// anything else replaces what is there if its text form differs. It reports whether dest changed.
// dest may share values with src afterwards.
func PatchMap(src, dest map[string]any) bool {
	changed := false
	for k, v := range src {
		old, exists := dest[k]
		switch {
		case v == nil:
			delete(dest, k)
			changed = changed || old != nil
		case !exists:
			dest[k] = v
			changed = true
		default:
			sub, isMap := v.(map[string]any)
			oldSub, wasMap := old.(map[string]any)
			switch {
			case isMap && wasMap:
				changed = PatchMap(sub, oldSub) || changed
			case isMap, Text(old) != Text(v):
				dest[k] = v
				changed = true
			}
		}
	}
	return changed
}

// SameValue compares deeply: the same keys, and everything else equal by its text form.
func SameValue(a, b any) bool {
	am, aok := a.(map[string]any)
	bm, bok := b.(map[string]any)
	if !aok || !bok {
		return aok == bok && Text(a) == Text(b)
	}
	if len(am) != len(bm) {
		return false
	}
	for k, v := range am {
		w, ok := bm[k]
		if !ok || !SameValue(v, w) {
			return false
		}
	}
	return true
}
