package hatest

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestSeeds plays thousands of histories of ten simulated minutes each, and checks each against all
// invariants. It prints which rules fired, because a simulation in which a rule never fires says
// nothing about it.
//
//evidence:c1
//evidence:c7
//evidence:c12
//evidence:c14
//evidence:c19
//tier:slow
func TestSeeds(t *testing.T) {
	profile := Profile(strings.TrimPrefix(*profileFlag, "everything"))
	if !slices.Contains(profiles, profile) {
		t.Fatalf("there is no profile %q; these exist besides everything: %v", profile, profiles)
	}
	if *seedFlag != 0 {
		r := Run(Options{Seed: *seedFlag, Profile: profile})
		fmt.Print(r.Log)
		if r.Violation != "" {
			t.Fatal(r.Violation)
		}
		return
	}
	if *hashesFlag != 0 {
		printHashes(*hashesFlag)
		return
	}
	sum := newRunStats()
	if *profileFlag != "" {
		sum.add(playProfile(t, profile, *firstFlag, seedCount()))
	} else {
		for _, p := range profiles {
			sum.add(playProfile(t, p, *firstFlag, seedsForProfile(p)))
		}
	}
	sum.print(os.Stdout)
}

// printHashes prints nothing until all histories have ended, so that a part never looks complete.
func printHashes(n uint64) {
	var lines []string
	for _, p := range profiles {
		part := make([]string, n)
		runSeeds(1, n, func(uint64) Options { return Options{Profile: p} }, func(seed uint64, r Result) bool {
			part[seed-1] = fmt.Sprintf("hash %s %s/%d", r.Hash, cmp.Or(p, "everything"), seed)
			return false
		})
		lines = append(lines, part...)
	}
	fmt.Println(strings.Join(lines, "\n"))
}

// profiles are all that are played.
var profiles = []Profile{
	Combined, StandbyCluster, Everything, Planned, Founding, Odd, Late, Branches, Stuck, Lingering, Freezes,
	Failsafe, Watched, Wiped, Terms, Touches, Stale, Elections, Cached, Namesakes, Resized, Backends,
	Operators, Synchronous, Mixed, restarted, routed, lasting, evicted, sited, switching, embedded,
	unlisted, hungDisks, fetching, slowReading, throttled,
}

// seedsForProfile is how many seeds a profile gets. Combined and StandbyCluster have the ordinary
// faults too, so they take their part from Everything.
func seedsForProfile(p Profile) uint64 {
	switch p {
	case Everything:
		return seedCount() * 3 / 4
	case Combined:
		return max(seedCount()*3/20, 2)
	}
	return max(seedCount()/10, 1)
}

// partSize is how many seeds are recorded as one.
const partSize = 50

// playProfile runs n seeds of a profile in parts, fails for each violation, and says what was run.
func playProfile(t *testing.T, p Profile, first, n uint64) runStats {
	t.Helper()
	name := "profile " + cmp.Or(string(p), "everything")
	sum, start := newRunStats(), time.Now()
	for from := first; from < first+n && sum.Violations < 10; from += partSize {
		size := min(partSize, first+n-from)
		sum.add(playUnlessPassed(t, fmt.Sprintf("%s, %d seeds from %d", name, size, from), func() runStats {
			return playPart(t, name, p, from, size)
		}))
	}
	if sum.Unfinished > 2+n/200 {
		t.Errorf("%s: %d histories end with work for an operator: they prove too little", name, sum.Unfinished)
	}
	fmt.Printf("%s: %d seeds from %d, %d steps, %d rows acknowledged, fenced %d times, %d remedies, "+
		"%d violations, %.1f s\n",
		name, sum.Seeds, first, sum.Steps, sum.Rows, sum.Fenced, sum.Remedies, sum.Violations,
		time.Since(start).Seconds())
	return sum
}

func playPart(t *testing.T, name string, p Profile, first, n uint64) runStats {
	t.Helper()
	part := newRunStats()
	runSeeds(first, n, func(uint64) Options { return Options{Profile: p} }, func(seed uint64, r Result) bool {
		part.add(runStats{
			Seeds: 1, Steps: r.Steps, Rows: r.Rows, Fenced: r.Fenced, Remedies: r.remedies, Rules: r.Rules,
		})
		for e := range r.exemptions {
			part.Exemptions[e]++
		}
		if r.NeedsPerson != "" {
			fmt.Printf("%s: seed %d ends with work for an operator: %s\n", name, seed, r.NeedsPerson)
			part.Unfinished++
		}
		if r.Violation != "" {
			part.Violations++
			t.Errorf("%s: seed %d: %s\nits history ends with:\n%s", name, seed, r.Violation, lastLines(r.Log))
		}
		return part.Violations >= 10
	})
	return part
}

// TestSameSeedSameHistory checks that a seed determines its history, byte for byte.
//
//tier:slow
func TestSameSeedSameHistory(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= min(6, 1+seedCount()/20); seed++ {
		for _, p := range []Profile{Combined, Late} {
			one, two := Run(Options{Seed: seed, Profile: p}), Run(Options{Seed: seed, Profile: p})
			if one.Log != two.Log || one.Hash != two.Hash {
				t.Errorf("seed %d, profile %q: two runs differ: %s and %s", seed, p, one.Hash, two.Hash)
			}
		}
	}
}

// TestKnownSeeds plays the histories that found a bug once. Each must play to its end, unless its
// line names the exemption that ends it.
//
//tier:slow
func TestKnownSeeds(t *testing.T) {
	if testing.Short() {
		t.Skip("plays about a hundred histories")
	}
	t.Parallel()
	f, err := os.Open("testdata/seeds.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		line, _, _ := strings.Cut(lines.Text(), "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		number, profile, _ := strings.Cut(words[0], "/")
		seed, err := strconv.ParseUint(number, 10, 64)
		if err != nil || len(words) < 2 {
			t.Fatalf("testdata/seeds.txt: %q: want a seed and what it found", lines.Text())
		}
		t.Run(words[0], func(t *testing.T) {
			r := Run(Options{Seed: seed, Profile: Profile(profile)})
			end, isEnded := strings.CutPrefix(words[1], "ends:")
			if isEnded && r.exemptions[exemption(end)] {
				r.NeedsPerson = ""
			} else if isEnded {
				t.Errorf("the history no longer needs the exemption %s (hint: find another seed for it)", end)
			}
			if r.Violation+r.NeedsPerson != "" {
				t.Errorf("%s\n%s", r.Violation+r.NeedsPerson, lastLines(r.Log))
			}
		})
	}
}
