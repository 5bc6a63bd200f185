package config

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/config/document"
)

func warningTexts(ws []Warning) []string {
	out := make([]string, len(ws))
	for i, w := range ws {
		out[i] = w.String()
	}
	return out
}

// Any file is either refused with a message, or gives a usable configuration.
func FuzzLoad(f *testing.F) {
	for _, doc := range []string{
		"scope: a\nname: b\netcd3: {hosts: 'a:1,b:2'}\n",
		"a: &a [*a]\n",
		"postgresql: {listen: 1, parameters: {a: [1]}}\n",
		"bootstrap:\n  dcs: {ttl: x, postgresql: 3}\n  initdb: [a, {b: c}, {d: e, f: g}]\n  users: {a: 1}\n",
		"? [a]\n: b\n",
		"<<: 1\n",
		"tags: {nofailover: x, failover_priority: 0}\nlog: {level: 3, format: [a]}\n",
		"embedetcd: {initial_cluster: [a=b, c]}\n",
		"watchdog: {mode: off}\nrestapi: {listen: '[::1]:8008', authentication: 3}\n",
		"a: !!float .nan\n",
		"bootstrap: {dcs: {a: .inf, b: [.nan]}}\n",
	} {
		f.Add(doc)
	}
	f.Fuzz(func(t *testing.T, doc string) {
		c, _, err := Load(Options{Environ: []string{"PATRONI_CONFIGURATION=" + doc}})
		if err != nil && err.Error() == "" {
			t.Error("an error without words")
		}
		if c == nil {
			return
		}
		_, _ = c.Validate(Checks{})
		if !isObject(c.Bootstrap.DCS) {
			t.Errorf("bootstrap.dcs is not JSON: %s", c.Bootstrap.DCS)
		}
		_, _ = c.Dynamic(nil)
		_, _ = c.Dynamic([]byte(doc))
	})
}

func isObject(raw []byte) bool {
	_, err := document.DecodeObject(raw)
	return err == nil
}
