package operate

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/doctor"
)

// Diagnosis says whether a failover would work now. Its JSON is that of tanistctl doctor.
type Diagnosis struct {
	Status Status `json:"status"`
	// Candidates are the members that could take over now, as far as the election goes.
	Candidates   []string          `json:"candidates"`
	Findings     []finding.Finding `json:"findings"` // the most urgent first
	Checks       []Check           `json:"checks"`
	Certificates []Certificate     `json:"certificates"`
	// Verified is the last success of [Cluster.VerifyRestore], or nil if there was none since the
	// last major upgrade.
	Verified *dcs.Verified `json:"restore_verified,omitempty"`
	// Sites has an entry for each site of the members. It has no effect on Status.
	Sites []SiteLoss `json:"sites,omitempty"`
}

// SiteLoss says what would happen if a site were lost now.
type SiteLoss struct {
	Site    string   `json:"site"`
	Members []string `json:"members"`
	// LosesCommits says that acknowledged commits may exist only there, and Risk says why.
	LosesCommits bool   `json:"loses_commits"`
	Risk         string `json:"risk,omitempty"`
	// DCS has passed if the DCS would keep its quorum. It is unknown for an external DCS.
	DCS       Outcome `json:"dcs"`
	DCSDetail string  `json:"dcs_detail"`
	// Leaders are the members of which one would lead afterwards; empty if none would. Failover
	// says that it would have to be elected.
	Leaders  []string `json:"leaders"`
	Failover bool     `json:"failover"`
	// CommitsWait says that the leader would lack the standby that strict mode demands.
	CommitsWait bool `json:"commits_wait"`
}

// Status is the state of a service in Nagios' terms.
type Status string

// The states.
const (
	StatusOK       Status = "OK"       // nothing was found, except perhaps information
	StatusWarning  Status = "WARNING"  // a failover would work, but do harm, or soon would not
	StatusCritical Status = "CRITICAL" // a failover would not work, or something has already failed
	StatusUnknown  Status = "UNKNOWN"  // nothing was found, but a check could not be made
)

// Check is the result of one check.
type Check struct {
	Name    string  `json:"name"`             // stable, such as "replication-login"
	Member  string  `json:"member,omitempty"` // empty if it is about the whole cluster
	Peer    string  `json:"peer,omitempty"`   // whom the member has contacted
	Outcome Outcome `json:"outcome"`
	// Detail is what was measured, why the outcome is unknown, or what the peer has answered.
	Detail string `json:"detail,omitempty"`
}

// Outcome says how a check has ended.
type Outcome string

// The outcomes.
const (
	CheckPassed  Outcome = "passed"
	CheckFailed  Outcome = "failed" // it has caused a finding, if only of the severity info
	CheckUnknown Outcome = "unknown"
)

// Certificate is one that a member uses.
type Certificate struct {
	Member string `json:"member"`
	// Use is unique in a member: "postgresql", "replication", "restapi", "store" and so on. An
	// authority's has the suffix "-ca".
	Use       string    `json:"use"`
	File      string    `json:"file"`
	Subject   string    `json:"subject"`
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

// doctorStoreTimeout leaves the members time to answer before Nagios gives up, after 10 s.
const doctorStoreTimeout = 3500 * time.Millisecond

// Doctor has each member check what a failover needs, and compares the members. It changes nothing,
// and ends within ten seconds. A store that cannot be read is a critical finding, not an error.
// The status is unknown if the caller lacks the credentials of the cluster, or the CA of its store.
func (c *Cluster) Doctor(ctx context.Context) (Diagnosis, error) {
	short, cancel := context.WithTimeout(ctx, doctorStoreTimeout)
	defer cancel()
	keys, err := c.load(short)
	switch {
	case ctx.Err() != nil:
		return Diagnosis{}, ctx.Err()
	case errors.Is(err, dcs.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return diagnosisOf(doctor.WithoutStore(err)), nil
	case err != nil:
		return Diagnosis{}, err
	}
	d := doctor.Examine(ctx, c.client, c.get, keys, overview.FindingsAt(c.now(), keys))
	if err := ctx.Err(); err != nil {
		return Diagnosis{}, err
	}
	diagnosis := diagnosisOf(d)
	diagnosis.Verified = keys.CurrentVerified()
	return diagnosis, nil
}

// get implements doctor.Get.
func (c *Cluster) get(ctx context.Context, to dcs.Member, target string) (int, []byte, error) {
	answer, err := c.client.ForMember(to.Name).Do(ctx, http.MethodGet, to.Data.APIURL, target, nil)
	return answer.Code, answer.Body, err
}

func diagnosisOf(d doctor.Diagnosis) Diagnosis {
	out := Diagnosis{
		Status: Status(d.Status), Candidates: d.Candidates, Findings: d.Findings, Certificates: []Certificate{},
	}
	for _, c := range d.Checks {
		out.Checks = append(out.Checks, Check{
			Name: string(c.Name), Member: c.Member, Peer: c.Peer, Outcome: Outcome(c.Outcome), Detail: c.Detail,
		})
	}
	for _, c := range d.Certificates {
		out.Certificates = append(out.Certificates, Certificate(c))
	}
	for _, l := range d.Sites {
		out.Sites = append(out.Sites, SiteLoss{
			Site: l.Site, Members: l.Members, LosesCommits: l.LosesCommits, Risk: l.Risk,
			DCS: Outcome(l.DCS), DCSDetail: l.DCSDetail,
			Leaders: l.Leaders, Failover: l.Failover, CommitsWait: l.CommitsWait,
		})
	}
	return out
}
