//go:build linux

package setups

import "slices"

// Finding is a script that fails, with as few traits as could be found.
type Finding struct {
	Script  Script  `json:"script"`
	Failure Failure `json:"failure"`
	Logs    string  `json:"logs"`
	// Once says that the script was not seen to fail again, and so was not shrunk.
	Once bool `json:"once,omitempty"`
}

// appliesTo reports whether a set-up has all traits of the finding.
func (f Finding) appliesTo(traits []string) bool {
	return !slices.ContainsFunc(f.Script.Traits, func(name string) bool { return !slices.Contains(traits, name) })
}

// shrink removes operations and traits while the script still fails. try plays a script, and
// returns nil if it passes. The result was seen to fail.
func shrink(found Finding, try func(Script) *Finding) Finding {
	found.Once = true
	for _, operations := range shorterOperations(found) {
		if again := try(Script{found.Script.Traits, operations}); again != nil {
			found = *again
			break
		}
	}
	if found.Once {
		return found
	}
	for size := len(found.Script.Traits); size > 0; size = min(size/2+size%2, size-1) {
		for i := 0; i < len(found.Script.Traits); {
			traits := found.Script.Traits
			fewer := slices.Delete(slices.Clone(traits), i, min(i+size, len(traits)))
			if again := tryIfPlayable(Script{fewer, found.Script.Operations}, try); again != nil {
				found = *again
			} else {
				i += size
			}
		}
	}
	return found
}

// tryIfPlayable keeps the traits that an operation needs.
func tryIfPlayable(script Script, try func(Script) *Finding) *Finding {
	if _, err := operationsOf(script); err != nil {
		return nil
	}
	return try(script)
}

// shorterOperations are the lists to try, the shortest first: the operation that failed alone, and
// all up to the one after it, as some faults take a while to show.
func shorterOperations(f Finding) [][]string {
	all := f.Script.Operations
	at := slices.Index(all, f.Failure.Operation)
	if at <= 0 {
		return [][]string{all[:1]}
	}
	return [][]string{{all[0], all[at]}, all[:min(at+2, len(all))]}
}
