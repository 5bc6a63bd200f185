package instance

import (
	"errors"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// warmFrom loads the cache of from into n. It returns the problems, and the usage counts as listed.
func (n *node) warmFrom(from *node) (problems string, usage []uint8) {
	n.t.Helper()
	err := from.ListCache(n.t.Context(), func(p postgres.CachedPages) bool {
		for _, f := range p.Files {
			usage = append(usage, f.Usage)
		}
		for len(p.Files) > 0 {
			got, err := n.Warm(n.t.Context(), p)
			if err != nil {
				n.t.Fatal(err)
			}
			if problems += got.Problem; got.Files == 0 {
				break
			}
			p.Files = p.Files[got.Files:]
		}
		return true
	})
	if err != nil {
		n.t.Fatal(err)
	}
	return problems, usage
}

//evidence:c15
func TestWarm(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	a, b := newPrimary(t, cfg), newNode(t, testConfig(t, cfg.BinDir, "b"))
	all := func(postgres.CachedPages) bool { return true }
	if err := a.ListCache(t.Context(), all); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("without pg_buffercache: %v", err)
	}
	a.sql(`CREATE EXTENSION pg_buffercache SCHEMA public; CREATE TABLE public.t (i int);
		CREATE TABLE public.hot WITH (fillfactor = 10) AS SELECT repeat('x', 500) FROM generate_series(1, 100);
		CREATE UNLOGGED TABLE public.unlogged AS SELECT 1; CREATE TABLE public.locked AS SELECT 1`)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	expect := func(sql, rows, problem, pages string) {
		t.Helper()
		a.sql(sql + "; INSERT INTO public.t VALUES (1)")
		b.awaitRows(rows)
		problems, usage := b.warmFrom(a)
		got := b.sql(`SELECT count(*) FROM public.pg_buffercache
			WHERE relfilenode = pg_relation_filenode('public.hot') AND relforknumber = 0 AND relblocknumber < 100`)
		if !strings.Contains(problems, problem) || got != pages {
			t.Errorf("after %s: %s pages are cached, want %s; problems: %s", sql, got, pages, problems)
		}
		if usage[0] != 5 || usage[len(usage)-1] != 1 {
			t.Errorf("the most used pages do not come first: %v", usage)
		}
	}
	expect("SELECT 1", "1", "lacks the extension pg_prewarm", "0")
	expect("CREATE ROLE app; CREATE SCHEMA app AUTHORIZATION app; CREATE EXTENSION pg_prewarm SCHEMA app",
		"2", "no superuser owns", "0")

	holder, err := a.localConn.Connect(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Close(t.Context())
	if err := holder.Exec(t.Context(), "BEGIN; LOCK public.locked"); err != nil {
		t.Fatal(err)
	}
	expect("ALTER EXTENSION pg_prewarm SET SCHEMA pg_catalog", "3", "lock timeout", "100")

	pages := postgres.CachedPages{Database: "postgres", Files: []postgres.CachedFile{{Usage: 1, Blocks: []uint32{0}}}}
	if _, err := a.Warm(t.Context(), pages); err == nil {
		t.Error("a primary has loaded pages")
	}
	pages.Files[0].Fork = 3
	if _, err := b.Warm(t.Context(), pages); err == nil {
		t.Error("an unknown fork was accepted")
	}
}
