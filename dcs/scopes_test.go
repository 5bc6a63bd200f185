package dcs_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

func putKeys(t *testing.T, b dcs.Backend, keys ...string) {
	t.Helper()
	for _, key := range keys {
		if _, err := b.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{{Key: key, Value: []byte("{}")}}}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestNoHintsOfNestedScope(t *testing.T) {
	b := memory.New(memory.Options{}).Backend()
	c := dcs.NewClient(b, dcs.Options{Scope: "15"})
	defer c.Close(t.Context())
	<-c.Hints() // the watch has begun
	putKeys(t, b, "/service/15/main/leader", "/service/15/main/members/a", "/service/15/members/leader")
	if hint := <-c.Hints(); hint.Key != "members/leader" {
		t.Errorf("first hint: %+v", hint)
	}
}

func TestNestedScopeIsNoFormerCluster(t *testing.T) {
	b := memory.New(memory.Options{}).Backend()
	putKeys(t, b, "/service/15/main/config")
	if _, err := dcs.NewClient(b, dcs.Options{Namespace: "/", Scope: "15"}).Load(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestRemoveTakesKeysOfOtherTools(t *testing.T) {
	b := memory.New(memory.Options{}).Backend()
	const stay = "/service/15/main/config /service/15/main/vip"
	putKeys(t, b, strings.Fields(stay)...)
	putKeys(t, b, "/service/15/vip", "/service/15/tool/x", "/service/15/members/leader", "/service/15/optime/leader")
	if err := dcs.NewClient(b, dcs.Options{Scope: "15"}).Remove(t.Context()); err != nil {
		t.Fatal(err)
	}
	all, err := b.Read(t.Context(), "/")
	var left []string
	for _, e := range all.Entries {
		left = append(left, e.Key)
	}
	if err != nil || strings.Join(left, " ") != stay {
		t.Errorf("left: %v, %v", left, err)
	}
}

// The limit is that of the stored form, in which ä takes six bytes.
func TestWhatPutConfigAcceptsIsRead(t *testing.T) {
	const room = 1<<20 - len(`{"a":""}`)
	for text, want := range map[string]error{
		strings.Repeat("x", room):     nil,
		strings.Repeat("x", room+1):   dcs.ErrTooLarge,
		strings.Repeat("ä", room/6+1): dcs.ErrTooLarge,
	} {
		c := dcs.NewClient(memory.New(memory.Options{}).Backend(), dcs.Options{Scope: "s"})
		err := c.PutConfig(t.Context(), 0, []byte(`{"a": "`+text+`"}`))
		cluster, _ := c.Load(t.Context())
		if !errors.Is(err, want) || (cluster.Config != nil) != (want == nil) {
			t.Errorf("%d bytes: %v, %v", len(text), err, cluster.Problems)
		}
	}
}

func TestScopesReadsNoValues(t *testing.T) {
	b := memory.New(memory.Options{}).Backend()
	putKeys(t, b, "/service/a/config", "/service/a/tool/x", "/service/new/vip", "/service/new/x/y", "/service/loose")
	reads := 0
	b.Inject(func(op memory.Op) memory.Fate {
		if op.Kind == "read" {
			reads++
		}
		return memory.Served
	})
	for wantReads, store := range []dcs.Backend{b, struct{ dcs.Backend }{b}} { // the second is no KeyLister
		got, err := dcs.Scopes(t.Context(), store, "")
		if err != nil || strings.Join(got, " ") != "a new" || reads != wantReads {
			t.Errorf("%T: %q, %v, after %d reads", store, got, err, reads)
		}
	}
}

func TestScopeOf(t *testing.T) {
	for _, c := range [][3]string{
		{"", "/service/a/leader", "a"}, {"", "/service/15/main/members/leader", "15/main"},
		{"", "/service/a/vip", ""}, {"", "/other/a/leader", ""}, {"", "/service/leader", ""},
		{"/", "/a/config", "a"}, {"/", "/service/a/config", ""},
	} {
		if got := dcs.ScopeOf(c[0], c[1]); got != c[2] {
			t.Errorf("%q in %q: %q", c[1], c[0], got)
		}
	}
}
