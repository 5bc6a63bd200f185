package config

import (
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
)

// Dynamic merges the dynamic configuration (the JSON under /config in the store) with the local
// file, and returns the effective settings. If raw is nil, the cluster has none yet and
// bootstrap.dcs is used. Dynamic is an ha.Parse.
//
// Timeouts that do not fit together are adjusted, an invalid value is replaced by its default, and
// settings that this release does not honour are ignored. Each is reported in Settings.Notices. An
// error means that nothing of raw may be used and the previous settings stay in effect: raw is not
// a JSON object, or ttl, loop_wait or retry_timeout is not a whole number.
func (c *Config) Dynamic(raw []byte) (s ha.Settings, err error) {
	t := c.bootstrapTree()
	if raw != nil {
		if t, err = document.ClusterTree(raw); err != nil {
			return s, &Error{
				Source: document.SourceDynamic,
				What:   err.Error(),
				Hint:   "the current settings stay in effect",
			}
		}
	}
	s, report := c.settings(t)
	s.Notices, err = report.Finish(raw == nil)
	s.NoticeKinds = report.Kinds
	if err != nil {
		return ha.Settings{}, err
	}
	return s, nil
}

// bootstrapTree is bootstrap.dcs as a document of its own.
func (c *Config) bootstrapTree() *document.Tree {
	t := document.NewTree(document.SourceDynamic)
	bootstrap, _ := c.sourceTree().Values["bootstrap"].(map[string]any)
	if values, ok := bootstrap["dcs"].(map[string]any); ok {
		t.Values = values
	}
	prefix := document.JoinPath([]string{"bootstrap", "dcs"}) + document.Separator
	for path, p := range c.sourceTree().Places {
		if rest, ok := strings.CutPrefix(path, prefix); ok {
			p.Key = "bootstrap.dcs." + document.ShowPath(strings.Split(rest, document.Separator))
			t.Places[rest] = p
		}
	}
	return t
}

// checkSettings checks the settings of the local file and of bootstrap.dcs at load time. An invalid
// local value is an error. It is a warning if the cluster would continue with a default.
func (c *Config) checkSettings(r *document.Reader) {
	tree := c.bootstrapTree()
	s, report := c.settings(tree)
	_, mistakes := schedule.Parse(s.Backups)
	for _, p := range mistakes {
		r.Warnings = append(r.Warnings, Warning{Where: tree.Where([]string{"tanist", "backups", p.Key}), What: p.What})
	}
	r.Problems = append(r.Problems, report.Fatal...)
	for _, p := range report.Problems {
		if p.OfMember() {
			r.Problems = append(r.Problems, p)
		} else {
			hint := report.Consequence(p, "the default would be used")
			r.Warnings = append(r.Warnings, Warning{Where: p.Where, What: p.What, Hint: hint})
		}
	}
}

// settings reads the dynamic configuration t, with the local file on top.
func (c *Config) settings(t *document.Tree) (ha.Settings, *document.Report) {
	s, report := ha.ReadSettings(t, c.sourceTree())
	s.Site, s.Tags, s.Watchdog = c.Site, c.Tags, c.Watchdog.settings()
	c.reportUnusedKeys(report)
	c.warnSocketInDataDir(s.Postgres, report)
	return s, report
}

// Over is ha.Merge as an ha.Parse.
//
// Deprecated: ha.Merge does the same, and links no YAML parser.
func Over(base ha.Settings) ha.Parse {
	return func(raw []byte) (ha.Settings, error) { return ha.Merge(base, raw) }
}

// JSON converts a YAML mapping to a dynamic configuration. The keys keep their order, and the
// values are read as in Patroni (on is true). text may also be JSON. source names the text in
// errors.
func JSON(source string, text []byte) ([]byte, error) {
	t, _, err := yamlfile.Read(source, text)
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	return t.OrderedJSON(nil, t.Values), nil
}
