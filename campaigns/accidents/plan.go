//go:build linux

package accidents

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// group is a set of cells that run together. The package comment describes each.
type group string

const (
	ordinary group = "accidents" // the only one with long transactions and a checkpoint in progress
	sick     group = "sick"
	explain  group = "explain"
	sites    group = "sites"
	calm     group = "calm"
)

var groups = []group{ordinary, sick, explain, sites, calm}

// target says which hosts an accident hits.
type target string

const (
	primary  target = "primary"
	standby  target = "standby" // in strict mode, the synchronous one
	allHosts target = "all"
)

// setup is how a cell's cluster differs from the README's.
type setup uint16

const (
	async        setup = 0
	strict       setup = 1 << (iota - 1)
	archive            // pgBackRest, as docs/backups.md sets it up
	archiveAsync       // the same with archive-async
	names              // members are addressed by DNS names
	busy               // the last checkpoint has spanned several WAL segments
	separateEtcd       // a plain file, no failsafe mode, and for each member an etcd server elsewhere
	walDisk            // the first host has pg_wal on a disk of its own
	threeSites         // five members, as two, two and one
	quorum             // with strict
)

func (s setup) has(other setup) bool { return s&other != 0 }

func (s setup) String() string {
	words := []string{"async"}
	if s.has(strict) {
		words[0] = "strict"
	}
	for i, word := range []string{"archive", "spool", "names", "busy", "etcd", "waldisk", "sites", "quorum"} {
		if s.has(archive << i) {
			words = append(words, word)
		}
	}
	return strings.Join(words, "-")
}

// limit is the longest time without writes that the manual allows.
type limit struct {
	ttls        int
	plus        time.Duration
	afterRepair bool // no writes are promised while the cause lasts
}

func (l limit) at(ttl time.Duration) time.Duration { return time.Duration(l.ttls)*ttl + l.plus }

// The limits are those of docs/guarantees.md and docs/failover-time.md, or our reading of the
// manual where it gives no figure. The flag -slack adds time to promote and to reconnect.
var (
	noPause    = limit{}
	shortPause = limit{plus: 5 * time.Second}
	handover   = limit{plus: 10 * time.Second}
	failover   = limit{ttls: 1}
	hungDisk   = limit{ttls: 1, plus: 14 * time.Second} // see disk-hangs; the probe needs two loops
	restart    = limit{ttls: 2, afterRepair: true}      // an etcd election restarts the lease
	// eventually is for cells whose expectation says what must happen before the repair.
	eventually = limit{plus: time.Minute, afterRepair: true}
)

// accident is something that goes wrong, and its repair.
type accident struct {
	name  string
	fault func(*scenario) fault.Fault
	// brief says that the repair follows at once. Otherwise the cause outlasts a ttl.
	brief bool
	// visible says that the cluster cannot be healthy while the cause lasts, so list must show it.
	visible bool
	// lossy says that the primary may be replaced without a hand-over if the accident hits it.
	lossy bool
	// remembered is a finding that describes the recent past, and so outlasts the repair.
	remembered finding.Kind
	// recloned says that the victim may need a new data directory.
	recloned bool
	// settings are added to each member's configuration, as YAML.
	settings string
	// sites and lostSite are for the set-up threeSites.
	sites    siteMap
	lostSite string
	// expect replaces the wait for a ttl and the check of list, if it is set.
	expect expectation
}

// check looks at a scenario, and may wait for it or act on it.
type check func(*scenario, context.Context) error

// expectation is what must be seen while the cause lasts, such as a finding.
type expectation struct {
	text   string // for -list
	before check  // of the healthy cluster; may be nil
	during check
}

// cell is one accident on one cluster.
type cell struct {
	accident
	group  group
	target target
	setup  setup
	limit  limit
}

func (c cell) name() string { return fmt.Sprintf("%s.%s.%s", c.accident.name, c.target, c.setup) }

// mayLose reports whether the guarantees allow the loss of the primary's last commits.
func (c cell) mayLose() bool { return c.lossy && c.target != standby && !c.setup.has(strict) }

// plan lists all cells.
func plan() (cells []cell) {
	addTo := func(g group) addCells {
		return func(a accident, t target, l limit, setups ...setup) {
			for _, s := range setups {
				cells = append(cells, cell{a, g, t, s, l})
			}
		}
	}
	planHosts(addTo(ordinary))
	planProcesses(addTo(ordinary))
	planDisks(addTo(ordinary))
	planNetwork(addTo(ordinary))
	planFindings(addTo(sick))
	planCauses(addTo(explain))
	planSites(addTo(sites))
	planCalm(addTo(calm))
	return cells
}

type addCells func(accident, target, limit, ...setup)

func planHosts(add addCells) {
	add(powerCut, primary, failover, async, strict, busy, archive, strict|archiveAsync)
	add(powerCut, standby, noPause, async)
	add(powerCut, standby, shortPause, strict)
	add(powerCut, allHosts, restart, async, strict|archive)
	add(powerCutInMaintenance, primary, restart, strict)
	add(reboot, primary, shortPause, async, strict|names)
	add(reboot, standby, shortPause, strict)
	add(reboot, allHosts, restart, async)
	add(shutdown, primary, shortPause, strict|archive)
	add(sigtermAll, primary, handover, archive, strict|archive)
	add(standbysFirst, allHosts, restart, async, strict)
	add(primaryFirst, allHosts, restart, async, strict)
	add(frozenHost, primary, failover, async, strict)
	add(frozenHost, standby, shortPause, strict)
}

func planProcesses(add addCells) {
	add(killBackend, primary, handover, async, strict)
	add(killPostmaster, primary, handover, busy, strict)
	add(killPostmaster, standby, shortPause, strict)
	add(killAgent, primary, noPause, async)
	add(killAgent, allHosts, failover, strict)
	add(killAll, primary, failover, async, strict)
	add(crashLoop, primary, restart, async)
	add(crashLoop, standby, shortPause, strict)
	add(crashAfterTypo, primary, handover, strict)
	add(powerCutAfterTypo, allHosts, limit{ttls: 2, plus: 5 * time.Second}, strict)
}

func planDisks(add addCells) {
	add(fullDisk, primary, handover, async, strict)
	add(fullDisk, standby, shortPause, strict)
	add(fullDisk, allHosts, restart, async, strict)
	add(slowDisk, primary, noPause, async)
	add(slowDisk, allHosts, restart, strict)
	add(hangingDisk, primary, hungDisk, async, strict)
	add(hangingDisk, standby, shortPause, strict)
	add(hangingDisk, allHosts, restart, async)
	add(detachedDisk, primary, shortPause, async, strict) // the key is released, and does not expire
	add(lateDisk, primary, shortPause, strict)
	add(lateDisk, standby, noPause, async)
}

func planNetwork(add addCells) {
	add(partition, primary, failover, async, strict)
	add(partition, standby, shortPause, strict)
	add(partition, allHosts, restart, async)
	add(packetLoss, primary, failover, async, strict)
	add(firstDNSDown, standby, noPause, names)
	add(firstDNSLostToo, primary, limit{ttls: 1, plus: 3 * resolverTimeout}, names)
	add(slowDNS, standby, shortPause, strict|names)
	add(noDNS, allHosts, restart, names)
	add(archiveRefuses, allHosts, noPause, archive)
	add(archiveHangs, allHosts, noPause, strict|archiveAsync)
}

// selectCells returns the cells of a group whose names match the regular expression.
func selectCells(g group, pattern string) ([]cell, error) {
	if !slices.Contains(groups, g) {
		return nil, fmt.Errorf("there is no group %q (hint: %v)", g, groups)
	}
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("-cells: %w", err)
	}
	cells := slices.DeleteFunc(plan(), func(c cell) bool { return c.group != g })
	if i := slices.IndexFunc(cells, func(c cell) bool { return c.name() == pattern }); i >= 0 {
		return cells[i : i+1], nil // although the name may be a prefix of others
	}
	if cells = slices.DeleteFunc(cells, func(c cell) bool { return !re.MatchString(c.name()) }); len(cells) == 0 {
		return nil, fmt.Errorf("no cell of the group %s matches %q (hint: -list prints their names)", g, pattern)
	}
	return cells, nil
}

// Values of -again.
const (
	againFailed = "failed"
	againAll    = "all"
)

// pending returns the cells that have to run. A failed set-up is no result.
func pending(cells []cell, results map[string]result, again string) []cell {
	return slices.DeleteFunc(slices.Clone(cells), func(c cell) bool {
		r, done := results[c.name()]
		return done && r.SetupError == "" && again != againAll && (again != againFailed || len(r.Failures) == 0)
	})
}
