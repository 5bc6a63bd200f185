package dcs_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

type podBackend struct {
	dcs.Backend
	uid string
}

func (b *podBackend) PodUID(context.Context) (string, error) {
	if b.uid == "" {
		return "", dcs.ErrUnavailable
	}
	return b.uid, nil
}

func TestMemberKeyNamesThePod(t *testing.T) {
	b := &podBackend{Backend: memory.New(memory.Options{}).Backend()}
	c := dcs.NewClient(b, dcs.Options{Scope: "demo", Name: "a"})
	if _, err := c.Load(t.Context()); !errors.Is(err, dcs.ErrUnavailable) {
		t.Fatalf("a member that does not know its pod has read the cluster: %v", err)
	}
	if _, err := dcs.NewClient(b, dcs.Options{Scope: "demo"}).Load(t.Context()); err != nil {
		t.Fatalf("a tool has no pod, and needs none: %v", err)
	}
	b.uid = "first"
	if _, err := c.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.uid = "replacement"
	if _, err := c.KeepAlive(t.Context(), dcs.KeepAlive{TTL: time.Minute}); err != nil {
		t.Fatal(err)
	}
	got, err := c.Load(t.Context())
	if err != nil || got.Pod != "first" || len(got.Members) != 1 || got.Members[0].Data.TanistPod != "first" {
		t.Fatalf("%+v, %v", got, err)
	}
}
