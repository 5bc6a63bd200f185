//go:build linux

package accidents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
	"github.com/tanist-ha/tanist/operate"
)

const seoul, tokyo, singapore = "seoul", "tokyo", "singapore"

// What a site has when it is lost, unless that is simply the primary.
const (
	changing    target = "changing" // the primary, which is changing its synchronous standbys
	hasStandbys target = "standbys" // among them the synchronous one, as far as sync_priority can see to it
	// control has the primary and, by local_only, the synchronous standby. Its forced failover must
	// lose rows, or the other cells prove nothing.
	control target = "control"
)

// siteMap has the site of each host. The first host is the primary.
type siteMap []string

var sitesByPrimary = map[string]siteMap{
	seoul:     {seoul, seoul, tokyo, tokyo, singapore},
	tokyo:     {tokyo, tokyo, seoul, seoul, singapore},
	singapore: {singapore, seoul, seoul, tokyo, tokyo},
}

func (m siteMap) roundTrip(a, b int) time.Duration {
	switch {
	case m[a] == m[b]:
		return 0
	case m[a] == singapore || m[b] == singapore:
		return 70 * time.Millisecond
	}
	return 35 * time.Millisecond
}

func (s *scenario) siteOf(n *testcluster.Node) string { return s.cell.sites[slices.Index(s.Nodes, n)] }

// isPreferred reports whether n has the higher sync_priority.
func (s *scenario) isPreferred(n *testcluster.Node) bool {
	return s.cell.target == hasStandbys && s.siteOf(n) == s.cell.lostSite
}

func planSites(add addCells) {
	const on, inQuorum = strict | threeSites, strict | threeSites | quorum
	for _, t := range []target{primary, changing, hasStandbys} {
		for _, site := range []string{seoul, tokyo, singapore} {
			add(loseSite(site, t, true), t, eventually, on, inQuorum)
			add(loseSite(site, t, false), t, eventually, on, inQuorum)
		}
	}
	add(loseSite(seoul, control, false), control, eventually, on, inQuorum)
	link := loseSite(tokyo, hasStandbys, false)
	link.name, link.fault = tokyo+"-link", (*scenario).cutLinkToPrimary
	add(link, hasStandbys, eventually, on, inQuorum)
}

// siteLoss is what a cell learns before it loses the site.
type siteLoss struct {
	prediction operate.SiteLoss
	logBefore  int // the length of the primary's log before a change of the standbys
}

// loseSite cuts the power of a site, or else its links to the others.
func loseSite(site string, t target, power bool) accident {
	l, primarySite, crossSite := &siteLoss{}, site, "remote_only"
	switch {
	case t == control:
		crossSite = "local_only"
	case t == hasStandbys && site == seoul:
		primarySite = tokyo
	case t == hasStandbys:
		primarySite = seoul
	}
	a := accident{
		name: site + "-partition", fault: (*scenario).partitionSite, sites: sitesByPrimary[primarySite], lostSite: site,
		settings: "bootstrap: {dcs: {synchronous_cross_site: " + crossSite + "}}\n",
		expect:   expectation{"what doctor has predicted", l.prepare, l.endure},
	}
	if power {
		a.name, a.fault = site+"-power", (*scenario).cutPowerOfSite
	}
	return a
}

// split returns the hosts of the lost site, and the others.
func (s *scenario) split() (inside, outside []*testcluster.Node) {
	for _, n := range s.Nodes {
		if s.siteOf(n) == s.cell.lostSite {
			inside = append(inside, n)
		} else {
			outside = append(outside, n)
		}
	}
	return inside, outside
}

func (s *scenario) partitionSite() fault.Fault {
	inside, outside := s.split()
	return fault.On(fault.LinksCut(fault.BothWays, outside...), inside...)
}

// cutLinkToPrimary separates the site only from the primary's. The third site still reaches both,
// so etcd keeps its leader, and the members in the primary's site are left without one.
func (s *scenario) cutLinkToPrimary() fault.Fault {
	inside, outside := s.split()
	isInThirdSite := func(n *testcluster.Node) bool { return s.siteOf(n) != s.siteOf(s.primary) }
	return fault.On(fault.LinksCut(fault.BothWays, slices.DeleteFunc(outside, isInThirdSite)...), inside...)
}

func (s *scenario) cutPowerOfSite() fault.Fault {
	inside, _ := s.split()
	return fault.On(fault.PowerCut, inside...)
}

// prepare places etcd's leader, measures the commit latency for five seconds, and asks doctor.
func (l *siteLoss) prepare(s *scenario, ctx context.Context) (err error) {
	if s.siteOf(s.primary) != s.cell.sites[0] {
		return fmt.Errorf("the primary is %s, which is not in %s", s.primary.Name, s.cell.sites[0])
	}
	if err := awaitReport(ctx, "the synchronous standbys", s.checkStandbys); err != nil {
		return err
	}
	if err := s.placeEtcdLeader(ctx); err != nil {
		return err
	}
	from := len(s.ledger.All())
	if err := errors.Join(harness.Sleep(ctx, 5*time.Second), s.ledger.AwaitCommit(ctx)); err != nil {
		return err
	}
	var took []time.Duration
	for _, a := range s.ledger.All()[from:] {
		took = append(took, a.Got-a.Sent)
	}
	s.note("commits took %d ms (p99 %d ms)",
		stats.Quantile(took, 0.5).Milliseconds(), stats.Quantile(took, 0.99).Milliseconds())
	if l.prediction, err = s.predict(ctx); err != nil {
		return err
	}
	if err := s.noteEtcdLeader(ctx); err != nil || s.cell.target != changing {
		return err
	}
	return l.beginChange(s, ctx)
}

// checkStandbys fails unless the primary waits for the standbys that the cell needs.
func (s *scenario) checkStandbys(ctx context.Context) error {
	rows, err := s.SQL(ctx, s.primary, "select application_name from pg_stat_replication where sync_priority > 0")
	if err != nil {
		return err
	}
	var wanted []string
	isQuorum := s.cell.setup.has(quorum)
	for _, n := range s.primary.Others() {
		isLocal := s.siteOf(n) == s.siteOf(s.primary)
		if isLocal == (s.cell.target == control) && (isQuorum || s.cell.target != hasStandbys || s.isPreferred(n)) {
			wanted = append(wanted, n.Name)
		}
	}
	count := 1
	if isQuorum {
		count = len(wanted)
	}
	isUnwanted := func(row []string) bool { return !slices.Contains(wanted, row[0]) }
	if len(rows) != count || slices.ContainsFunc(rows, isUnwanted) {
		return fmt.Errorf("they are %v, and should be %d of %v", rows, count, wanted)
	}
	return nil
}

// predict returns what tanistctl doctor says about the loss of the site.
func (s *scenario) predict(ctx context.Context) (operate.SiteLoss, error) {
	out, errDoctor := s.ctl(ctx, s.primary, "doctor", "-f", "json") // a warning is an exit code, too
	var d operate.Diagnosis
	err := json.NewDecoder(strings.NewReader(out[max(strings.Index(out, "{"), 0):])).Decode(&d)
	if i := slices.IndexFunc(d.Sites, func(l operate.SiteLoss) bool { return l.Site == s.cell.lostSite }); i >= 0 {
		return d.Sites[i], nil
	}
	return operate.SiteLoss{}, errors.Join(errors.New("doctor says nothing about "+s.cell.lostSite), err, errDoctor)
}

// beginChange asks for a second synchronous standby, and returns at the primary's first step.
func (l *siteLoss) beginChange(s *scenario, ctx context.Context) error {
	l.logBefore = len(s.primary.Log())
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { // the command may end after the whole change
		if _, err := s.ctl(ctx, s.primary, "edit-config", "--force", "-s", "synchronous_node_count=2"); err != nil {
			cancel(err)
		}
	}()
	return testcluster.AwaitEvery(ctx, 20*time.Millisecond, "a change of the standbys", func(context.Context) error {
		if !strings.Contains(s.primary.Log()[l.logBefore:], "synchronous standbys: ") {
			return errors.New("the primary has not logged one")
		}
		return nil
	})
}

// endure waits for commits outside the site, and judges them while the site is still lost.
func (l *siteLoss) endure(s *scenario, ctx context.Context) error {
	isControl := s.cell.target == control
	if s.cell.target == changing && !strings.Contains(s.primary.Log()[l.logBefore:], "/sync says that 2 of") {
		s.note("in the middle of the change")
	}
	// By then the leader lease has expired, unless it is renewed.
	if err := harness.Sleep(ctx, s.ttl()+3*time.Second); err != nil {
		return err
	}
	if isControl {
		if err := s.forceFailover(ctx); err != nil {
			return err
		}
	}
	limited, cancel := harness.WithTimeout(ctx, 4*s.ttl())
	defer cancel()
	if err := s.ledger.AwaitCommit(limited); err != nil {
		return err
	}
	_, longest := timeline{began: s.began.Sub(s.ledger.Epoch), ended: s.ledger.Newest()}.pauses(s.ledger.All(), noPause)
	s.note("%s to %s; longest outage %.1f s; load %s",
		s.primary.Name, s.writer().Name, longest.Seconds(), machineLoad())
	if err := s.settle(ctx, func(writers.Ack) bool { return isControl }); err != nil {
		return err
	}
	switch p, survivor := l.prediction, s.writer(); {
	case isControl && *s.result.RowsLost == 0:
		return errors.New("the control has lost no row, so the other cells prove nothing")
	case (survivor == s.primary) != (s.cell.target == hasStandbys):
		return fmt.Errorf("the primary was %s, and is %s", s.primary.Name, survivor.Name)
	case p.LosesCommits != isControl, p.DCS != operate.CheckPassed, p.CommitsWait, isControl != (len(p.Leaders) == 0),
		!isControl && s.cell.target != changing && !slices.Contains(p.Leaders, survivor.Name):
		return fmt.Errorf("doctor has predicted %+v", p)
	case s.cell.target == hasStandbys:
		return s.checkNotDemoted()
	}
	return nil
}

func (s *scenario) forceFailover(ctx context.Context) error {
	if err := harness.Sleep(ctx, s.ttl()); err != nil {
		return err
	}
	if leader, err := s.Leader(ctx); leader != nil || err != nil {
		return errors.Join(errors.New("a member is the primary although the synchronous standby is lost"), err)
	}
	_, outside := s.split()
	return s.command("failover", "--candidate", outside[0].Name, "--force")(ctx, outside[0])
}
