package pgupgrade

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/log/redact"
)

// outputFolder is where pg_upgrade keeps its dumps, its logs and the lists that its messages name.
const outputFolder = "pg_upgrade_output.d"

var (
	// stepEnd matches the result of a step. An explanation follows a warning or a notice.
	stepEnd = regexp.MustCompile(`(?:^|\s)(ok|warning|notice)$`)
	// sectionEnd matches the other lines that end an explanation.
	sectionEnd = regexp.MustCompile(`^(\*Clusters are|If pg_upgrade fails|Performing|Upgrade Complete)`)
	// serverWarning and serverDetail match what a server has sent, in the middle of any step.
	serverWarning = regexp.MustCompile(`(?i)\bwarning: +(.*)`)
	serverDetail  = regexp.MustCompile(`^(DETAIL|HINT): `)
)

// splitWarnings returns the lines of each warning in the output of a run that has succeeded.
func splitWarnings(output []string) (all [][]string) {
	explains := false // the last result of a step was no "ok"
	for _, line := range output {
		result, warning := stepEnd.FindStringSubmatch(line), serverWarning.FindStringSubmatch(line)
		switch {
		case warning != nil:
			explains, all = false, append(all, warning[1:])
		case result != nil:
			if explains = result[1] != "ok"; explains {
				all = append(all, nil)
			}
		case sectionEnd.MatchString(line):
			explains = false
		case explains || len(all) > 0 && serverDetail.MatchString(line):
			all[len(all)-1] = append(all[len(all)-1], line)
		}
	}
	return slices.DeleteFunc(all, func(lines []string) bool { // compareExtensions is more precise
		return len(lines) == 0 || strings.Contains(lines[0], "extensions that should be updated")
	})
}

// warnings describes those of a run, with the contents of the lists that they name. A long list is
// complete only in the log.
func (j *job) warnings(output []string, dataDir string) (texts []string) {
	seen := map[string]bool{}
	for _, lines := range splitWarnings(output) {
		var list []byte
		for _, line := range lines {
			if strings.HasPrefix(line, dataDir+"/"+outputFolder+"/") {
				list, _ = os.ReadFile(line) // explain does without it too
			}
		}
		text := "pg_upgrade warns: " + strings.TrimSuffix(redact.Text(explain(lines, dataDir)), ".") + "."
		if seen[text] { // a server repeats its warning in each session
			continue
		}
		seen[text] = true
		j.Log.Warn("upgrade: "+text, "id", j.ID, "list", string(list))
		if strings.Count(string(list), "\n") > mostListed {
			text += " The log of the leader's agent has the whole list."
		}
		if strings.Contains(text, "version of Unicode") {
			text += " Such an index can miss rows: REINDEX it right after the upgrade."
		}
		texts = append(texts, text)
	}
	if len(texts) > mostListed {
		texts = append(texts[:mostListed], "The log of the leader's agent has more warnings of pg_upgrade.")
	}
	return texts
}
