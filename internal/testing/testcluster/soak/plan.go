//go:build linux

package soak

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
)

// entry names an operation, a fault or a surrounding of the soak.
type entry struct{ name, about string }

func (e entry) listing() entry { return e }

type listed interface{ listing() entry }

// named returns nil if the catalogue has no such entry.
func named[T listed](catalogue []T, name string) *T {
	if i := slices.IndexFunc(catalogue, func(t T) bool { return t.listing().name == name }); i >= 0 {
		return &catalogue[i]
	}
	return nil
}

// PrintCatalogue lists what a soak draws from.
func PrintCatalogue(out io.Writer) {
	printEntries(out, "Operations", soakOperations())
	printEntries(out, "Faults", soakFaults())
	printEntries(out, "Surroundings, besides postgresN and pgbackrest-VERSION", surroundings())
}

func printEntries[T listed](out io.Writer, title string, catalogue []T) {
	fmt.Fprintln(out, title+":")
	for _, t := range catalogue {
		fmt.Fprintf(out, "  %-20s %s\n", t.listing().name, t.listing().about)
	}
}

func (k Soak) checkNames() error {
	for _, round := range k.Rounds {
		o, f, hasFault := strings.Cut(round, "+")
		if named(soakOperations(), o) == nil || hasFault && named(soakFaults(), f) == nil {
			return fmt.Errorf("there is no round %q (hint: -list names the operations and faults)", round)
		}
	}
	return nil
}

// plannedRound depends only on the seed and n, so that a resumed soak continues its plan. Every
// other round has a fault.
func (k Soak) plannedRound(n int) (soakOperation, *soakFault) {
	if len(k.Rounds) > 0 {
		o, f, _ := strings.Cut(k.Rounds[n], "+")
		return *named(soakOperations(), o), named(soakFaults(), f)
	}
	o := deal(soakOperations(), k.Seed, n)
	if n%2 == 0 {
		return o, nil
	}
	// Most of the hundreds of pairs never come up, so those that share a dependency are preferred.
	if named(dataOperations(), o.name) != nil && n%6 == 1 {
		return o, new(deal(repositoryFaults(), k.Seed, n/6))
	}
	return o, new(deal(soakFaults(), ^k.Seed, n/2))
}

// deal returns card n of a deck that is shuffled whenever it is used up. Unlike independent draws,
// that leaves nothing out of a short run.
func deal[T listed](deck []T, seed uint64, n int) T {
	order := rand.New(rand.NewPCG(seed, uint64(n/len(deck)))).Perm(len(deck))
	return deck[order[n%len(deck)]]
}

func pick[T any](random *rand.Rand, among []T) T { return among[random.IntN(len(among))] }
