package setup

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/pg/sizing"
	"github.com/tanist-ha/tanist/internal/setup/generate"
	"github.com/tanist-ha/tanist/internal/setup/join"
	"github.com/tanist-ha/tanist/internal/setup/jointoken"
)

func TestMeasureMemory(t *testing.T) {
	const limit = "4294967296\n"
	for name, c := range map[string]struct {
		file, property string // which has the limit
		isEmbedded     bool
		want           string
	}{
		"no limit":            {want: "24GB"},
		"a container":         {file: "memory.max", want: "4GB"},
		"cgroups version 1":   {file: "memory/box/memory.limit_in_bytes", want: "4GB"},
		"the login session":   {file: "user.slice/memory.max", want: "24GB"},
		"an embedder":         {file: "user.slice/memory.max", isEmbedded: true, want: "4GB"},
		"the service":         {property: unit + " MemoryMax", want: "4GB"},
		"the service's slice": {property: "db.slice MemoryHigh", want: "4GB"},
	} {
		f := fakeSystemd{properties: map[string]string{
			unit + " LoadState": "loaded", unit + " Slice": "db.slice", unit + " MemoryHigh": "infinity",
			c.property: limit,
		}}
		h := host{Options: Options{IsEmbedded: c.isEmbedded}, service: f.run}
		got, err := h.measureMemory(t.Context(), fstest.MapFS{
			"proc/meminfo":              {Data: []byte("MemTotal:       25165824 kB\n")},
			"proc/1/cgroup":             {Data: []byte("4:memory:/box\n0::/init.scope\n")},
			"proc/self/cgroup":          {Data: []byte("0::/user.slice/session-1.scope\n")},
			"sys/fs/cgroup/memory.high": {Data: []byte("max\n")},
			"sys/fs/cgroup/" + c.file:   {Data: []byte(limit)},
		})
		if err != nil || sizing.Format(got) != c.want {
			t.Errorf("%s: got %s, %v", name, sizing.Format(got), err)
		}
	}
}

func TestInitSizesTheCluster(t *testing.T) {
	for memory, want := range map[int64]string{
		1 << 30: "", 4 << 30: "effective_cache_size=2GB, maintenance_work_mem=128MB, shared_buffers=1GB",
	} {
		var out strings.Builder
		o := newOptions(t)
		o.Out = &out
		for _, o.Memory = range []int64{memory, memory, 64 << 30} {
			wantError(t, runInit(t, o, ""), "")
		}
		cfg, _, err := config.Load(config.Options{Path: o.File})
		if err != nil {
			t.Fatal(err)
		}
		got := sizing.Parameters(document.ClusterParameters(cfg.Bootstrap.DCS, "parameters")).String()
		if said := out.String(); got != want || !strings.Contains(said, want) || strings.Count(said, "no effect") != 1 {
			t.Errorf("got %q, want %q, after:\n%s", got, want, said)
		}
		if text, _ := os.ReadFile(o.File); strings.Count(string(text), "shared_buffers") > 1 {
			t.Errorf("the member's own value would override edit-config:\n%s", text)
		}
	}
}

func TestUsersSizesWin(t *testing.T) {
	file, err := generate.Parse([]byte(`{postgresql: {parameters: {shared_buffers: 1GB}},
  bootstrap: {dcs: {postgresql: {parameters: {effective_cache_size: 3GB}}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	if added := file.AddClusterParameters(sizing.For(64 << 30)).String(); added != "maintenance_work_mem=1GB" {
		t.Errorf("added %s", added)
	}
	h := host{Options: Options{Memory: 2 << 30}}
	wantError(t, h.checkMemory(t.Context(), file, "8GB"), "")
}

func TestSmallHostDoesNotJoin(t *testing.T) {
	first := newOptions(t)
	wantError(t, runInit(t, first, ""), "")
	text, err := os.ReadFile(first.File)
	wantError(t, err, "")
	j := joiner{host: host{Options: newOptions(t)}}
	answer := join.Answer{Config: string(text), SharedBuffers: "513MB"}
	wantError(t, j.accept(t.Context(), jointoken.Token{}, answer), "more than half of this host's memory (1GB)")
}
