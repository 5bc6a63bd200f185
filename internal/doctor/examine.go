package doctor

import (
	"cmp"
	"context"
	"crypto/x509"
	"slices"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// Diagnosis is the result for a whole cluster.
type Diagnosis struct {
	Status Status `json:"status"`
	// Candidates are the members that could take over now, as far as the election goes.
	Candidates   []string          `json:"candidates"`
	Findings     []finding.Finding `json:"findings"` // the most urgent first
	Checks       []Check           `json:"checks"`   // without their findings
	Certificates []Certificate     `json:"certificates"`
	Sites        []SiteLoss        `json:"sites,omitempty"`
}

// Status is the state of a service in Nagios' terms.
type Status string

// The states. A finding of the severity info leaves the state at OK.
const (
	StatusOK       Status = "OK"
	StatusWarning  Status = "WARNING"
	StatusCritical Status = "CRITICAL"
	StatusUnknown  Status = "UNKNOWN" // nothing was found, and a check could not be made
)

// Examine asks all members of c. standing are the findings that the cluster shows without being
// asked. It returns within a few seconds.
func Examine(ctx context.Context, peers ha.Peers, get Get, c dcs.Cluster, standing []finding.Finding) Diagnosis {
	answers := map[string]ha.PeerAnswer{}
	var polled sync.WaitGroup
	polled.Go(func() {
		for i, answer := range peers.Poll(ctx, c.Members) {
			answers[c.Members[i].Name] = answer
		}
	})
	var archive []Check
	polled.Go(func() { archive = CheckArchiveAccess(ctx, get, c.LeaderName(), c.Members, askTimeout) })
	replies := Ask(ctx, get, c.Members, Everything)
	polled.Wait()
	for _, check := range archive {
		for i, r := range replies {
			if r.Member.Name == check.Member && r.Server != nil { // otherwise it has unknown checks already
				replies[i].Checks = append(r.Checks, check)
			}
		}
	}
	return diagnose(c, replies, answers, standing)
}

func diagnose(c dcs.Cluster, replies []Reply, answers map[string]ha.PeerAnswer, standing []finding.Finding) Diagnosis {
	settings := overview.InForce(c)
	d := Diagnosis{Certificates: []Certificate{}}
	var candidate Check
	candidate, d.Candidates = checkCandidates(c, settings, answers)
	if len(d.Candidates) == 0 && c.Leader != nil && !settings.Paused && hidesCandidate(c, replies, answers) {
		candidate = candidate.unknown("a standby could not be asked with these credentials")
	}
	d.Checks = []Check{candidate, checkVersions(replies), checkClocks(replies, settings)}
	d.Checks = append(d.Checks, checkCredentials(replies)...)
	for _, r := range replies {
		d.Checks = append(d.Checks, checkAgent(c, r))
		for _, check := range append(withMissingPeers(r, replies), missingSecretsCheck(r, replies)...) {
			d.Checks = append(d.Checks, compared(c, check, r, replies))
		}
		d.Certificates = append(d.Certificates, r.Certificates...)
	}
	d.Findings = merge(append(findingsOf(d.Checks), archiveOff(c, settings, replies)...), standing, d.Checks)
	d.Candidates = withoutUnelectable(d.Candidates, d.Findings)
	d.Sites = siteLosses(c, &settings, replies, answers)
	for i := range d.Sites {
		if l := &d.Sites[i]; l.Failover {
			l.Leaders = withoutUnelectable(l.Leaders, d.Findings)
		}
	}
	for i := range d.Checks {
		d.Checks[i].Findings = nil
	}
	d.Status = statusOf(d.Findings, d.Checks)
	return d
}

// WithoutStore is the diagnosis of a cluster whose store cannot be read.
func WithoutStore(err error) Diagnosis {
	d := Diagnosis{
		Candidates: []string{}, Certificates: []Certificate{}, Findings: []finding.Finding{},
		Checks: []Check{
			{Name: Store, Outcome: Failed},
			Check{Name: Agent}.unknown("the members cannot be listed without the DCS"),
		},
	}
	if isUntrustedStore(err) {
		d.Checks = append(d.Checks, Check{Name: Credentials}.unknown("this client does not trust the certificate of "+
			"the DCS, so it lacks the cluster's tls.secret or the CA of the DCS (hint: use the configuration file "+
			"of one of its members)"))
	} else {
		f := finding.Newf(finding.StoreSlow, "", "the DCS cannot be read from here, and a failover needs it: %v", err)
		f.Remedy = unreachableRemedy
		d.Findings = append(d.Findings, withSeverity(finding.Critical, f))
	}
	d.Status = statusOf(d.Findings, d.Checks)
	return d
}

// isUntrustedStore reports whether the DCS has answered with a certificate that the caller cannot
// verify, which says nothing about the cluster. gRPC keeps only the text of that error.
func isUntrustedStore(err error) bool {
	return strings.Contains(err.Error(), x509.UnknownAuthorityError{}.Error())
}

// hidesCandidate reports whether a standby that may be eligible did not answer its poll only
// because the caller lacks its credentials.
func hidesCandidate(c dcs.Cluster, replies []Reply, answers map[string]ha.PeerAnswer) bool {
	return slices.ContainsFunc(replies, func(r Reply) bool {
		return r.isLocked && !answers[r.Member.Name].Reachable && r.Member.Name != c.LeaderName() && mayLead(&r.Member)
	})
}

// checkCredentials has an unknown check if every agent that answers rejects the caller. That says
// nothing about the cluster: each cluster of a fleet may have its own secret.
func checkCredentials(replies []Reply) []Check {
	if !slices.ContainsFunc(replies, func(r Reply) bool { return r.isLocked }) ||
		slices.ContainsFunc(replies, func(r Reply) bool { return !r.isLocked && !r.isSilent }) {
		return nil
	}
	return []Check{Check{Name: Credentials}.unknown("this client lacks the cluster's credentials, such as its " +
		"tls.secret or REST API password (hint: use the configuration file of one of its members; " +
		"if that has just changed, reload the agents)")}
}

// checkAgent stands for all checks of a member that has made none.
func checkAgent(c dcs.Cluster, r Reply) Check {
	check := Check{Name: Agent, Member: r.Member.Name}
	switch {
	case r.Problem == "":
		return check.judged("")
	case !r.isSilent:
		return check.unknown("none of its checks was run: %s", r.Problem)
	}
	check = check.unknown("none of its checks was run: its agent does not answer")
	f := finding.Newf(finding.MemberSilent, check.Member, "%s is a member, and %s", check.Member, r.Problem)
	if c.LeaderName() == check.Member {
		f.Severity = finding.Critical
	}
	check.Findings = []finding.Finding{f}
	return check
}

// withMissingPeers adds an unknown check for each member that the reporting one has not seen yet.
func withMissingPeers(r Reply, replies []Reply) []Check {
	checks := slices.Clone(r.Checks)
	for _, o := range replies {
		peer := o.Member.Name
		isSeen := slices.ContainsFunc(checks, func(c Check) bool { return c.Peer == peer })
		if r.Problem == "" && peer != r.Member.Name && !isSeen {
			check := Check{Name: ReplicationLogin, Member: r.Member.Name, Peer: peer}
			checks = append(checks, check.unknown("it does not know %s yet", peer))
		}
	}
	return checks
}

// merge adds the standing findings to the fresh ones. A standing one gives way to a check that was
// just repeated, and lends it its Since.
func merge(fresh, standing []finding.Finding, checks []Check) []finding.Finding {
	all := append([]finding.Finding{}, fresh...)
	for _, s := range standing {
		same := slices.IndexFunc(all, func(f finding.Finding) bool {
			return f.Kind == s.Kind && f.Message == s.Message
		})
		if same >= 0 {
			all[same].Since = cmp.Or(all[same].Since, s.Since)
		} else if !wasRepeated(s, checks) && !isRestated(s, fresh) {
			all = append(all, s)
		}
	}
	finding.Sort(all)
	return all
}

func isRestated(s finding.Finding, fresh []finding.Finding) bool {
	return slices.ContainsFunc(fresh, func(f finding.Finding) bool {
		if s.Kind == finding.MemberGone { // its departure record is from before the restart
			return f.Message == CannotRejoin(s.Member).Message
		}
		return f.Member == s.Member && string(f.Kind) == catalog.Of(s.Kind).RestatedAs
	})
}

// wasRepeated reports whether the checks that cause findings like f have all come to a result.
func wasRepeated(f finding.Finding, checks []Check) bool {
	name := Name(catalog.Of(f.Kind).SelfCheck)
	own := slices.DeleteFunc(slices.Clone(checks), func(c Check) bool { return c.Member != f.Member || c.Name != name })
	return name != "" && len(own) > 0 &&
		!slices.ContainsFunc(own, func(c Check) bool { return c.Outcome == Unknown })
}

func statusOf(findings []finding.Finding, checks []Check) Status {
	switch {
	case len(findings) > 0 && findings[0].Severity == finding.Critical:
		return StatusCritical
	case len(findings) > 0 && findings[0].Severity != finding.Info:
		return StatusWarning
	case slices.ContainsFunc(checks, func(c Check) bool { return c.Outcome == Unknown }):
		return StatusUnknown
	}
	return StatusOK
}

// compared completes a member's check with what only the other reports show.
func compared(c dcs.Cluster, check Check, r Reply, replies []Reply) Check {
	replyOf := func(name string) Reply {
		if i := slices.IndexFunc(replies, func(o Reply) bool { return o.Member.Name == name }); i >= 0 {
			return replies[i]
		}
		return Reply{isSilent: true}
	}
	if check.Name == PeerAPI && check.PeerSilent && !replyOf(check.Peer).isSilent {
		peer := replyOf(check.Peer).Member
		cut := contact{name: PeerAPI, from: check.Member, to: check.Peer, peer: &peer, isNeeded: mayLead(&r.Member)}
		return cut.failed(nil, "it gets no answer, although that agent runs",
			"check the firewall between them, and restapi.connect_address of the other member")
	}
	if check.Name == Secrets && r.Clients != nil {
		return compareClients(check, r, replies)
	}
	compare := comparisons[check.Name]
	if compare == nil || check.Outcome != Passed || r.Server == nil ||
		r.Member.Name == c.LeaderName() || !mayLead(&r.Member) {
		return check
	}
	leader := replyOf(c.LeaderName())
	if leader.Server == nil {
		return check.unknown("there is no report from the leader's server to compare with")
	}
	return compare(check, c, r, leader)
}
