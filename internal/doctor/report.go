package doctor

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/finding"
)

// Report is the response of GET /doctor.
type Report struct {
	// Checks is nil only in the health check with which Patroni and earlier releases respond.
	Checks        []Check       `json:"checks"`
	ServerVersion int           `json:"server_version,omitempty"` // as in that health check; 0: unknown
	Began         time.Time     `json:"began"`                    // by the member's wall clock
	Ended         time.Time     `json:"ended"`
	Certificates  []Certificate `json:"certificates,omitempty"`
	Server        *ServerFacts  `json:"server,omitempty"`  // nil: the server did not answer
	Source        *SourceFacts  `json:"source,omitempty"`  // only for the selection Source
	Archive       *ArchiveFacts `json:"archive,omitempty"` // only for the selection ArchiveProbe
	Rules         *RulesFacts   `json:"rules,omitempty"`   // only for the selection RulesFile
	Clients       *ClientFacts  `json:"clients,omitempty"` // nil before release 0.5.0
	// StoreVoters says for each voting member of the embedded etcd whether it is healthy. It is
	// left out if no member has a site.
	StoreVoters map[string]bool `json:"dcs_voters,omitempty"`
}

// ClientFacts are the settings that clients need on whichever member is the leader.
type ClientFacts struct {
	ExtraNames []string `json:"extra_names,omitempty"` // tls.extra_names
	HasMonitor bool     `json:"has_monitor"`           // restapi.monitor is set
}

// ServerFacts are what is compared between members.
type ServerFacts struct {
	// AccessRules are the lines of pg_hba.conf, without secrets. They are nil if unknown.
	AccessRules []string `json:"access_rules"`
	Archives    bool     `json:"archives"`   // as a primary it has archive_mode, and a command or library
	Slots       []string `json:"slots"`      // the usable replication slots
	KeptSlots   []string `json:"kept_slots"` // on the leader: those of them that standbys copy
	// Collations are the versions of the libraries that sort text, by "libc" and "ICU".
	Collations map[string]string `json:"collations,omitempty"`
	// Checksums is data_checksums: "on" or "off". Earlier releases leave it out.
	Checksums string   `json:"checksums,omitempty"`
	Archiver  Archiver `json:"archiver,omitempty"`
}

// Check is the result of one check.
type Check struct {
	Name    Name    `json:"name"`
	Member  string  `json:"member,omitempty"` // empty if it is about the whole cluster
	Peer    string  `json:"peer,omitempty"`   // whom the member has contacted
	Outcome Outcome `json:"outcome"`
	// Detail is what was measured, why the outcome is unknown, or what the peer has answered.
	Detail   string            `json:"detail,omitempty"`
	Findings []finding.Finding `json:"findings,omitempty"`
	// PeerSilent says that the outcome is unknown because the peer's agent did not answer.
	PeerSilent bool `json:"peer_silent,omitempty"`
}

// Name is the stable name of a check.
type Name string

// The checks that each member makes.
const (
	ReplicationLogin Name = "replication-login"
	RewindLogin      Name = "rewind-login"
	SlotSyncLogin    Name = "slot-sync-login"
	PeerAPI          Name = "peer-api"
	Certificates     Name = "certificates"
	AccessRules      Name = "access-rules"
	Rewind           Name = "rewind"
	Slots            Name = "slots"
	Archive          Name = "archive"
	Writes           Name = "writes"
	Programs         Name = "programs"
	Locales          Name = "locales" // only if one is missing, or that is unknown
	Start            Name = "start"
	Disks            Name = "disks"
	KeptDirectories  Name = "kept-directories" // only if there are any
	Store            Name = "store"
	API              Name = "api"
	Secrets          Name = "secrets"
	Guard            Name = "guard"
	Watchdog         Name = "watchdog"
)

// The checks that [Examine] adds.
const (
	Agent         Name = "agent"
	ArchiveAccess Name = "archive-access" // of each standby, if the leader archives
	Candidate     Name = "candidate"
	Credentials   Name = "credentials" // only if the caller lacks them
	Versions      Name = "versions"
	Clocks        Name = "clocks"
)

// Outcome says how a check has ended.
type Outcome string

// The outcomes.
const (
	Passed  Outcome = "passed"
	Failed  Outcome = "failed" // it has findings, if only of the severity info
	Unknown Outcome = "unknown"
)

// judged returns the check with its result. It has failed if there are findings.
func (c Check) judged(detail string, findings ...finding.Finding) Check {
	c.Outcome, c.Detail, c.Findings = Passed, detail, findings
	if len(findings) > 0 {
		c.Outcome = Failed
	}
	return c
}

// unknown returns the check as one that could not be made.
func (c Check) unknown(format string, args ...any) Check {
	c.Outcome, c.Detail, c.Findings = Unknown, fmt.Sprintf(format, args...), nil
	return c
}

// withSeverity returns f with another severity than its kind usually has.
func withSeverity(s finding.Severity, f finding.Finding) finding.Finding {
	f.Severity = s
	return f
}
