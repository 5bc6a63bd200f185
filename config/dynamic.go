package config

import (
	"strings"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/input/document"
)

// Dynamic merges the dynamic configuration, JSON as the store holds it under /config, with the
// local file into what is in force. raw nil stands for a cluster that has none yet: bootstrap.dcs
// is used. It is an ha.Parse.
//
// Timeouts that do not fit together are adjusted; a value that cannot be used is replaced by its
// default; settings that this release does not honour are ignored. Each is reported in
// Settings.Notices. An error means that nothing of raw may be used and the previous settings stay
// in effect: raw is not a JSON object, or ttl, loop_wait or retry_timeout is not a whole number.
func (c *Config) Dynamic(raw []byte) (s ha.Settings, err error) {
	t := c.bootstrapTree()
	if raw != nil {
		if t, err = document.ClusterTree(raw); err != nil {
			return s, &Error{Where: Where{Source: document.SourceDynamic}, What: err.Error(), Hint: "the current settings stay in effect"}
		}
	}
	s, report := c.settings(t)
	s.Notices, err = report.Finish(raw == nil)
	if err != nil {
		return ha.Settings{}, err
	}
	return s, nil
}

// bootstrapTree is bootstrap.dcs as a document of its own.
func (c *Config) bootstrapTree() *document.Tree {
	t := document.NewTree(document.SourceDynamic)
	bootstrap, _ := c.source().Values["bootstrap"].(map[string]any)
	if values, ok := bootstrap["dcs"].(map[string]any); ok {
		t.Values = values
	}
	prefix := document.JoinPath([]string{"bootstrap", "dcs"}) + document.Separator
	for path, p := range c.source().Places {
		if rest, ok := strings.CutPrefix(path, prefix); ok {
			p.Key = "bootstrap.dcs." + document.ShowPath(strings.Split(rest, document.Separator))
			t.Places[rest] = p
		}
	}
	return t
}

// checkSettings finds at load what is wrong with the settings of the local file and of
// bootstrap.dcs. A wrong value there is an error where it is local and a warning where the cluster
// would go on with a default.
func (c *Config) checkSettings(r *document.Reader) {
	_, report := c.settings(c.bootstrapTree())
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

// settings reads the cluster's document t, with the file over it.
func (c *Config) settings(t *document.Tree) (ha.Settings, *document.Report) {
	s, report := ha.ReadSettings(t, c.source())
	s.Tags, s.Watchdog = c.Tags, c.Watchdog.settings()
	c.withoutEffect(report)
	c.socketBesideData(s.Postgres, report)
	return s, report
}
