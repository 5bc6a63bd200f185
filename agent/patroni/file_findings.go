package patroni

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
	"github.com/tanist-ha/tanist/internal/config/wire"
)

var (
	// harmlessKey matches the log's keys, and those that only found a cluster: what reaches the
	// store from there is reported as part of the dynamic configuration.
	harmlessKey = regexp.MustCompile(`^(log|bootstrap)\b`)
	// sectionVariable matches the variables that are meant for a section of the configuration.
	sectionVariable = regexp.MustCompile(
		`^PATRONI_(KUBERNETES|POSTGRESQL|RESTAPI|CTL|TLS|SUPERUSER|REPLICATION|REWIND)_`)
	plainKey = regexp.MustCompile(`^[\w.-]+$`)
)

// fileFindings reports the warnings about a member's file that matter. It names only their places:
// findings are public, and a warning may quote a value.
func fileFindings(cfg *config.Config, warnings []config.Warning) []finding.Finding {
	all := ignoredSettings(cfg, warnings)
	for _, w := range warnings {
		if wire.HasHiddenCharacters(w) {
			all = append(all, finding.Newf(finding.SecretFileUnclean, cfg.Name,
				"the file that %s names on %s has hidden characters", placeOf(w), cfg.Name))
		}
	}
	return all
}

func ignoredSettings(cfg *config.Config, warnings []config.Warning) []finding.Finding {
	var places []string
	member := cfg.Name
	for _, w := range warnings {
		matters := w.Ignored && !harmlessKey.MatchString(w.Key) && !(cfg.Kubernetes != nil && isFromAnOperator(w))
		if place := placeOf(w); matters && !slices.Contains(places, place) {
			places = append(places, place)
		}
	}
	if len(places) == 0 {
		return nil
	}
	return []finding.Finding{finding.Newf(finding.ConfigIgnored, member,
		"the local configuration of %s has settings without effect: %s "+
			"(hint: tanist --validate-config FILE says why; correct them, and run tanistctl reload)",
		member, strings.Join(places, ", "))}
}

// isFromAnOperator reports whether a warning is about what the user of an operator cannot change.
// StackGres writes use_slots into the file, and has variables of its own that begin with PATRONI_.
// So has each pod beside a Service whose name begins with patroni.
func isFromAnOperator(w config.Warning) bool {
	return w.Key == "postgresql.use_slots" || w.UnknownVariable && !sectionVariable.MatchString(w.Key)
}

// placeOf leaves out a key that may be a part of a badly quoted password.
func placeOf(w config.Warning) string {
	key := w.Key
	if !plainKey.MatchString(key) || strings.Contains(key, ".auth") && !secretfile.IsKey(key) {
		key = "a key"
	}
	if w.Line == 0 {
		return key
	}
	return fmt.Sprintf("%s in line %d", key, w.Line)
}
