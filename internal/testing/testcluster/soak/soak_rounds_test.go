//go:build linux

package soak

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestNamedRoundsGetTheEmbeddedEtcd(t *testing.T) {
	for seed := range uint64(20) {
		names := Soak{Rounds: []string{"disaster"}}.drawSurroundings(rand.New(rand.NewPCG(seed, 0)))
		if !slices.Contains(names, embeddedEtcd) {
			t.Errorf("seed %d draws %v", seed, names)
		}
	}
}

func TestSkippedRoundsAloneDoNotPass(t *testing.T) {
	rounds := []Round{{Operation: creation.name}, {Operation: "disaster", Skipped: "it needs the embedded etcd"}}
	if checkAnyPlayed(rounds) == nil {
		t.Error("a soak passes that has only created its cluster")
	}
	if err := checkAnyPlayed(append(rounds, Round{Operation: "switchover"})); err != nil {
		t.Error(err)
	}
}
