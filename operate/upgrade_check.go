package operate

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/upgrade"
)

// upgradeCheck has the members check an upgrade, and collects all refusals.
type upgradeCheck struct {
	cluster  *Cluster
	options  UpgradeOptions
	id       string
	keys     dcs.Cluster
	asked    []dcs.Member // have begun their checks
	plan     UpgradePlan
	refusals []error
}

func (c *Cluster) newUpgradeCheck(o UpgradeOptions) *upgradeCheck {
	return &upgradeCheck{cluster: c, options: o, id: c.newSwitchID()}
}

func (k *upgradeCheck) refuse(r *Refusal) { k.refusals = append(k.refusals, r) }

// run fills k.plan.
func (k *upgradeCheck) run(ctx context.Context) (err error) {
	switch o := k.options; {
	case o.Major <= 0 || o.Timeout < 0:
		return refuse(InvalidOptions, "the new version is missing, or the timeout is negative")
	case o.NoKeeper && o.Keeper != "":
		return refuse(InvalidOptions,
			"a standby is named to keep its old data, but the upgrade is requested without a rollback")
	}
	if k.keys, err = k.cluster.load(ctx); err != nil {
		return err
	}
	if err := checkNoUpgradeObstacle(&k.keys, k.options.Major); err != nil {
		return err
	}
	if r := openRestore(k.keys); r != nil {
		reporter(k.options.Progress).printf(Warning, "", "the restore %s is not finished, and the new version cannot "+
			"be rolled back to the data from before it; tanistctl restore --finish deletes them", r.ID)
	}
	members := k.checkMembers(ctx)
	k.assignParts(members)
	k.beginChecks(ctx, members)
	statuses, err := k.awaitChecks(ctx)
	if err != nil {
		return err
	}
	k.completePlan(statuses)
	for _, text := range k.cluster.findDependents(ctx, &k.keys, members).standbyWarnings(standbysStop) {
		k.plan.Notes = append(k.plan.Notes, strings.ToUpper(text[:1])+text[1:]+".")
	}
	return errors.Join(k.refusals...)
}

// checkNoUpgradeObstacle has the refusals that make further checks pointless.
func checkNoUpgradeObstacle(keys *dcs.Cluster, major int) error {
	switch last := keys.CurrentUpgrade(); {
	case overview.SettingsOf(keys.Config).StandbyCluster:
		return refuse(WrongState, "pg_upgrade cannot upgrade a standby cluster").
			hinted("upgrade its source cluster, and then rebuild the standby cluster")
	case keys.PendingUpgrade() != nil:
		return checkNoSwitchPending(keys)
	case last != nil && last.Major == major:
		return refuse(AlreadyDone, "the cluster already has the data of PostgreSQL %d", major)
	case last != nil && last.ID != "" && !last.Finished:
		return refuse(WrongState, "the members still keep their data of PostgreSQL %d", last.Former.Major).
			hinted("tanistctl upgrade --finish deletes them")
	case keys.Leader == nil || keys.Initialize == nil:
		return refuse(WrongState, "the cluster has no leader")
	}
	return nil
}

// checkMembers returns those that can take part. It refuses for each of the others.
func (k *upgradeCheck) checkMembers(ctx context.Context) []switchMember {
	if err := checkClusterAtRest(&k.keys); err != nil {
		k.refusals = append(k.refusals, err)
	}
	members, refusals := k.cluster.pollMembers(ctx, &k.keys, k.options.AssumeStopped, namesOf(k.keys.Members))
	for _, m := range members {
		if err := checkMemberAtRest(m, m.Name == k.keys.LeaderName()); err != nil {
			k.refuse(err)
		}
	}
	k.refusals = append(k.refusals, refusals...)
	return members
}

// maxUpgradeReplay is how much WAL a standby may have to replay. It does so during the downtime.
const maxUpgradeReplay = 256 << 20

func checkMemberAtRest(m switchMember, leads bool) *Refusal {
	switch a := m.answer; {
	case leads && !a.Writable:
		return refuse(WrongState, "the leader %s does not accept writes: %s", m.Name, cmp.Or(a.Says, string(a.State)))
	case leads && !m.mayLead():
		return refuse(WrongState, "the leader %s could not get the leader key again: it is not eligible for promotion",
			m.Name).hinted("remove its tag nofailover, or switch over first")
	case m.Data.TanistUnarchived != "":
		return refuse(Unsafe, "%s has WAL that is not in the archive: %s", m.Name, m.Data.TanistUnarchived)
	case leads:
		return nil
	case !a.InRecovery || a.NotStreaming || a.Position.LSN == 0:
		return refuse(WrongState, "%s is not a standby that streams: %s", m.Name, cmp.Or(a.Says, string(a.State))).
			hinted("repair it, or stop its agent and add --assume-stopped " + m.Name)
	case a.ReplayHeld || a.Replayed != 0 && a.Position.LSN > a.Replayed+maxUpgradeReplay:
		return refuse(WrongState, "the WAL replay of %s is paused, delayed or far behind", m.Name).
			hinted("let it catch up, or stop its agent and add --assume-stopped " + m.Name)
	}
	return nil
}

// assignParts chooses the keeper: the last standby that may lead, and whose absence still lets
// commits be acknowledged. One from which another standby cascades is the last choice, because that
// standby then gets no logical slots.
func (k *upgradeCheck) assignParts(members []switchMember) {
	o, p := k.options, &k.plan
	p.To, p.Leader = o.Major, k.keys.LeaderName()
	standbys := slices.DeleteFunc(slices.Clone(members), func(m switchMember) bool { return m.Name == p.Leader })
	why := "the cluster has no standby that is eligible for promotion"
	if o.Keeper != "" {
		why = o.Keeper + " is not a standby that is eligible for promotion"
	}
	for _, m := range standbys {
		cascades := func(other switchMember) bool { return other.cascadesFrom(m) }
		switch {
		case p.Keeper != "" && slices.ContainsFunc(standbys, cascades):
		case o.NoKeeper || !m.mayLead() || o.Keeper != "" && o.Keeper != m.Name:
		case !k.commitsWithout(m.Name, standbys):
			why = "in strict synchronous mode, commits need " + m.Name
		default:
			p.Keeper = m.Name
		}
	}
	if p.Keeper == "" && !o.NoKeeper {
		k.refuse(refuse(NoCandidate, "no member can keep its old data for a rollback: %s", why).
			hinted("with --no-rollback, the upgrade cannot be rolled back once the new version has started"))
	}
	for _, m := range standbys {
		if m.Name != p.Keeper {
			p.Standbys = append(p.Standbys, m.Name)
		}
	}
}

// commitsWithout reports whether the leader has a synchronous standby without that one, if it needs
// any. A standby that cascades from a running one cannot be synchronous.
func (k *upgradeCheck) commitsWithout(keeper string, standbys []switchMember) bool {
	mode, site := overview.InForce(k.keys).Sync, ""
	if leader := k.keys.Member(k.keys.LeaderName()); leader != nil {
		site = leader.Data.Site
	}
	return !mode.On() || !mode.Strict || slices.ContainsFunc(standbys, func(m switchMember) bool {
		isUpstream := func(up switchMember) bool { return up.Name != keeper && m.cascadesFrom(up) }
		return m.Name != keeper && !m.answer.Tags.NoSync && mode.Permits(site, m.Data.Site) &&
			!slices.ContainsFunc(standbys, isUpstream)
	})
}

func (m switchMember) cascadesFrom(up switchMember) bool {
	return up.Name != m.Name && up.Name == tags.ReplicateFrom(m.Data.Tags)
}

func (k *upgradeCheck) beginChecks(ctx context.Context, members []switchMember) {
	token := rand.Text()
	for _, m := range members {
		check := upgrade.Check{Token: token, Request: upgrade.Request{
			ID: k.id, Major: k.options.Major, Leads: m.Name == k.plan.Leader, DropSlots: k.options.DropSlots,
		}}
		if leader := k.keys.Member(k.plan.Leader); leader != nil && slices.Contains(k.plan.Standbys, m.Name) {
			check.LeaderURL = leader.Data.APIURL
		}
		body, _ := json.Marshal(check) // it has only strings, numbers and booleans
		if _, err := k.cluster.askUpgrade(ctx, m.Member, http.MethodPost, "", body); err != nil {
			k.refusals = append(k.refusals, err)
		} else {
			k.asked = append(k.asked, m.Member)
		}
	}
}

// awaitChecks returns the last status of each member that has completed its check.
func (k *upgradeCheck) awaitChecks(ctx context.Context) (map[string]upgrade.Status, error) {
	statuses, steps := map[string]upgrade.Status{}, map[string]string{}
	pending, disks := slices.Clone(k.asked), hungDisks{}
	_, err := poll(ctx, storePollInterval, noLimit, func() (bool, error) {
		keys, _ := k.cluster.Keys(ctx) // see hungDisks.check
		pending = slices.DeleteFunc(pending, func(m dcs.Member) bool {
			s, err := k.cluster.askUpgrade(ctx, m, http.MethodGet, "", nil)
			if err == nil && s.Check.State == upgrade.Working {
				err = disks.check(&keys, m.Name, time.Now(), k.options.Progress)
			}
			switch {
			case err != nil:
				k.refusals = append(k.refusals, err)
			case s.ID != k.id:
				k.refuse(refuse(Conflict, "the check on %s was cancelled, or its agent was restarted", m.Name))
			case s.Check.State == upgrade.Failed:
				reason, hint := hinted.Split(s.Check.Problem)
				k.refuse(refuse(ByMember, "%s could not be checked: %s", m.Name, reason).hinted(hint))
			case s.Check.State == upgrade.Done:
				statuses[m.Name] = s
			case s.Check.Step != steps[m.Name]:
				steps[m.Name] = s.Check.Step
				reporter(k.options.Progress).printf(Step, m.Name, "%s: %s", m.Name, s.Check.Step)
			}
			return err != nil || s.ID != k.id || s.Check.State != upgrade.Working
		})
		return len(pending) == 0, ctx.Err()
	})
	return statuses, err
}

// switchTime is about what the stop, the commit and the starts add to the conversion.
const switchTime = 2 * time.Second

func (k *upgradeCheck) completePlan(statuses map[string]upgrade.Status) {
	p := &k.plan
	var archives []upgrade.Archive
	for _, m := range k.asked {
		s := statuses[m.Name]
		for _, problem := range s.Report.Problems {
			k.refuse(refuse(ByMember, "%s: %s", m.Name, problem.Text).hinted(problem.Hint))
		}
		// A check that has found a problem may have ended before it read pg_control.
		hasLooked := s.Report.From != 0 && len(s.Report.Problems) == 0
		if hasLooked && statuses[p.Leader].Report.Checksums && !s.Report.Checksums && m.Name != p.Keeper {
			k.refuse(refuse(Unsafe, "the leader has data checksums, and %s has none", m.Name).
				hinted("reinitialize it with tanistctl reinit"))
		}
		for _, note := range s.Report.Notes {
			if !slices.Contains(p.Notes, note) {
				p.Notes = append(p.Notes, note)
			}
		}
		archives = append(archives, s.Archive)
	}
	p.From, p.Downtime = statuses[p.Leader].Report.From, statuses[p.Leader].Report.Downtime+switchTime
	p.Timeout = cmp.Or(k.options.Timeout, max(5*p.Downtime, 2*time.Minute).Round(time.Second))
	if p.Downtime > routerPatience*2/3 {
		reporter(k.options.Progress).printf(Warning, "", "the downtime may be %v, and routers hold their clients "+
			"for %v by default: raise their hold_timeout", p.Downtime.Round(time.Second), routerPatience)
	}
	k.checkArchive(upgrade.MostDemanding(archives))
	if leader := k.keys.Member(p.Leader); leader != nil && len(p.Standbys) > 0 &&
		strings.HasPrefix(leader.Data.APIURL, "http:") {
		p.Notes = append(p.Notes, "The REST API has no TLS, so the standbys get the new catalog unencrypted. It has "+
			"the password hashes of all roles, and the passwords of subscriptions and foreign servers.")
	}
}

func (k *upgradeCheck) checkArchive(kind upgrade.Archive) {
	note := "Take a new base backup: the new version cannot use those of the old one."
	isScheduled := overview.InForce(k.keys).Backups.TakesBackups()
	if isScheduled {
		note = "The leader takes a full backup after the upgrade: tanistctl backup --status shows it."
	}
	switch {
	case kind == upgrade.PgBackRest && !isScheduled:
		note = "Right after the upgrade, run tanistctl backup. Without postgresql.backup_tool, run pgbackrest " +
			"--stanza=" + k.stanza() + " stanza-upgrade on the primary, and then take a full backup. Until then, " +
			"archiving fails and WAL accumulates on the primary."
	case kind == upgrade.SharedArchive && !k.options.SameArchive:
		k.refuse(refuse(Unsafe, "both versions would use the same WAL archive, where their file names can collide").
			hinted("put $(cat PG_VERSION) into the archive's path in archive_command and restore_command, or add " +
				"--same-archive"))
	case kind == upgrade.SharedArchive:
		note = "Give the new version a WAL archive of its own right after the upgrade, and take a new base backup."
	}
	k.plan.Notes = append(k.plan.Notes, note)
}

var stanzaOption = regexp.MustCompile(`--stanza[= ]([\w.-]+)`)

// stanza is pgBackRest's name for the cluster, as far as the dynamic configuration shows it.
func (k *upgradeCheck) stanza() string {
	if k.keys.Config != nil {
		if m := stanzaOption.FindSubmatch(k.keys.Config.Raw); m != nil {
			return string(m[1])
		}
	}
	return k.cluster.name
}

// request checks once more what may have changed while the operator was asked.
func (k *upgradeCheck) request(ctx context.Context) (keys dcs.Cluster, r dcs.UpgradeRequest, err error) {
	seen, p := k.keys, k.plan
	if k.keys, err = k.cluster.load(ctx); err != nil {
		return keys, r, err
	}
	if err := checkNoUpgradeObstacle(&k.keys, p.To); err != nil {
		return keys, r, err
	}
	members := k.checkMembers(ctx)
	isNew := func(m switchMember) bool {
		return !slices.ContainsFunc(k.asked, func(a dcs.Member) bool { return a.Name == m.Name })
	}
	if k.keys.Leader.Meta.Created != seen.Leader.Meta.Created || configVersion(k.keys) != configVersion(seen) ||
		len(members) != len(k.asked) || slices.ContainsFunc(members, isNew) {
		k.refusals = append(k.refusals, changedMeanwhile())
	}
	former := k.keys.AsFormer()
	former.Major = p.From
	return k.keys, dcs.UpgradeRequest{
		Upgrade: dcs.Upgrade{ID: k.id, Major: p.To, Member: p.Leader, Keeper: p.Keeper, Former: former},
		Linking: p.Standbys, Timeout: p.Timeout,
	}, errors.Join(k.refusals...)
}

func configVersion(keys dcs.Cluster) dcs.Version {
	if keys.Config == nil {
		return 0
	}
	return keys.Config.Version
}

// discard deletes what the checks have left, even if ctx has ended.
func (k *upgradeCheck) discard(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	for _, m := range k.asked {
		if _, err := k.cluster.askUpgrade(ctx, m, http.MethodDelete, "?id="+url.QueryEscape(k.id), nil); err != nil {
			reporter(k.options.Progress).printf(Warning, m.Name, "the check may have left a directory on %s, and "+
				"tanistctl upgrade --cancel deletes it: %v", m.Name, err)
		}
	}
}

// routerPatience is the default of a router's hold_timeout.
const routerPatience = 30 * time.Second
