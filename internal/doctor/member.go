package doctor

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
)

// Service is what the REST API needs of a [Member].
type Service interface {
	// Report makes the checks now. It returns within a few seconds.
	Report(ctx context.Context, r Request) Report
	// Certificates are those that the last check has read. It does not block.
	Certificates() []Certificate
	// RefusedWrites is described at [Member.RefusedWrites].
	RefusedWrites(ctx context.Context) []finding.Finding
	// Unfollowable is described at [Member.Unfollowable].
	Unfollowable(ctx context.Context, c dcs.Cluster, candidates []string) map[string]string
	// BeginLoginTrial is the function of that name, with this member's way to reach the others.
	BeginLoginTrial(ctx context.Context, c dcs.Cluster, next []byte) *LoginTrial
}

// Request selects the checks of a report.
type Request struct {
	Only       Selection
	File       string // for ArchiveProbe: what to fetch; see [IsArchivedFile]
	OpenAPI    bool   // the REST API takes commands from anybody
	HasMonitor bool   // it has credentials for routers and monitoring tools
}

// Selection is the parameter "only" of GET /doctor.
type Selection string

// The selections.
const (
	Everything   Selection = ""
	Replication  Selection = "replication" // the logins for replication
	Access       Selection = "access"      // nothing: the caller learns that it may send commands
	Source       Selection = "source"      // no check, but Report.Source
	Logins       Selection = "logins"      // all logins that depend on pg_hba.conf
	Names        Selection = "names"       // waits for a certificate with the cluster's tls.extra_names
	ArchiveProbe Selection = "archive"     // no check, but Report.Archive
	RulesFile    Selection = "hba"         // no check, but Report.Rules
)

// Valid reports whether s is one of the selections.
func (s Selection) Valid() bool {
	all := []Selection{Everything, Replication, Access, Source, Logins, Names, ArchiveProbe, RulesFile}
	return slices.Contains(all, s)
}

// Node is the part of an ha.Node that the checks use.
type Node interface {
	Status() *ha.Status
	SetFindings(source string, all ...finding.Finding)
}

// Get sends GET target to a member's REST API. Any response, also a refusal, is no error.
type Get func(ctx context.Context, to dcs.Member, target string) (code int, body []byte, err error)

// Member makes the checks of one member. Its exported fields are set before its first use.
type Member struct {
	Node   Node
	Server inspection.Server
	Peers  ha.Peers
	Get    Get // nil if the node has its own way to reach the others
	// Load reads the cluster from the store.
	Load func(ctx context.Context) (dcs.Cluster, error)
	// TryWrite is the function of that name for this member's store.
	TryWrite func(ctx context.Context) error
	// CheckStart says why a new agent would not start. It may be nil.
	CheckStart func() error
	// Files names the agent's own certificates, by use.
	Files func() map[string]string
	// CheckStore finds what only the owner of the store can know. It may be nil.
	CheckStore func(ctx context.Context) []finding.Finding
	// CheckSecrets finds what is wrong with the member's secrets. An error says what it could not
	// find out. It may be nil.
	CheckSecrets func(ctx context.Context) ([]finding.Finding, error)
	// ExtraNames are those of [ClientFacts].
	ExtraNames []string
	// StoreVoters returns [Report].StoreVoters. It may be nil.
	StoreVoters func(ctx context.Context) map[string]bool

	certificates atomic.Pointer[[]Certificate]
	onDisk       [readsArchive + 1]sync.Mutex // held while a check of files runs: see unlessHung
}

var _ Service = (*Member)(nil)

// The checks that read files. A disk that hangs may block each of them for ever.
const (
	readsCertificates = iota
	readsDataDir
	readsPrograms
	readsAgentFiles
	readsServerFiles
	readsSecrets
	readsKept
	readsArchive
)

// localTimeout bounds the checks that involve no other member.
const localTimeout = 4 * time.Second

// Certificates implements [Service].
func (m *Member) Certificates() []Certificate {
	if last := m.certificates.Load(); last != nil {
		return *last
	}
	return nil
}

// Report implements [Service].
func (m *Member) Report(ctx context.Context, r Request) Report {
	st := m.Node.Status()
	report := Report{Began: time.Now(), Checks: []Check{}}
	if sql := st.Observed.SQL; sql != nil {
		report.ServerVersion = sql.ServerVersion
	}
	switch r.Only {
	case Access:
	case Source:
		report.Source = m.askSource(ctx, st)
	case Logins:
		report.Checks = m.checkLogins(ctx, st)
	case Names:
		report.Checks = []Check{m.awaitNames(ctx, st)}
	case RulesFile:
		report.Rules = m.readRulesFile(ctx, st)
	case ArchiveProbe:
		report.Archive = m.probeArchive(ctx, st, r.File)
	case Replication:
		wanted := slices.DeleteFunc(contactsOf(st), func(c contact) bool { return c.name != ReplicationLogin })
		senders := make(chan []Check, 1)
		go func() { senders <- m.checkSenders(ctx, st) }()
		report.Checks = append(report.Checks, m.contactAll(ctx, wanted)...)
		report.Checks = append(report.Checks, <-senders...)
	case Everything:
		m.checkEverything(ctx, st, r, &report)
	}
	report.Ended = time.Now()
	return report
}

func (m *Member) checkEverything(ctx context.Context, st *ha.Status, r Request, report *Report) {
	local, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	var (
		contacts, server, kept       []Check
		certs, start, store, secrets Check
		ofStore                      []finding.Finding
		all                          sync.WaitGroup
	)
	all.Go(func() { contacts = m.contactAll(ctx, contactsOf(st)) })
	all.Go(func() { certs, report.Certificates = m.refreshCertificates(local) })
	all.Go(func() { server, report.Server = m.checkServer(local, st) })
	all.Go(func() { store = m.checkStore(local, st) })
	if m.CheckStore != nil {
		all.Go(func() { ofStore = m.CheckStore(local) })
	}
	all.Go(func() { secrets = m.checkSecrets(local, st) })
	if m.StoreVoters != nil && slices.ContainsFunc(st.Cluster.Members, hasSite) {
		all.Go(func() { report.StoreVoters = m.StoreVoters(local) })
	}
	all.Go(func() { kept = m.checkKept(local, st.Name) })
	all.Go(func() { start = m.checkStart(local, st) })
	all.Wait()
	if len(ofStore) > 0 {
		store = store.judged("", append(store.Findings, ofStore...)...)
	}
	report.Clients = &ClientFacts{
		ExtraNames: slices.Concat(m.ExtraNames, st.Settings.ExtraNames),
		HasMonitor: r.HasMonitor || st.Settings.Monitor.Username != "",
	}
	report.Checks = slices.Concat(contacts, server, kept,
		[]Check{start, certs, store, checkAPI(st, r.OpenAPI), secrets, checkGuard(st), checkWatchdog(st)})
}

// refreshCertificates checks the certificates, and keeps them for the metrics.
func (m *Member) refreshCertificates(ctx context.Context) (Check, []Certificate) {
	type result struct {
		check Check
		certs []Certificate
	}
	r, ok := unlessHung(ctx, &m.onDisk[readsCertificates], func() (r result) {
		r.check, r.certs = m.checkCertificates(ctx)
		return r
	})
	if !ok {
		return Check{Name: Certificates, Member: m.Node.Status().Name}.unknown(diskSilent), nil
	}
	kept := r.certs
	if !slices.ContainsFunc(kept, isServers) && m.Node.Status().Observed.SQL == nil {
		// The certificate of a stopped server still expires.
		kept = slices.Concat(kept, slices.DeleteFunc(slices.Clone(m.Certificates()),
			func(c Certificate) bool { return !isServers(c) }))
	}
	m.certificates.Store(&kept)
	return r.check, r.certs
}

func isServers(c Certificate) bool { return c.Use == useServer || c.Use == useServer+"-ca" }

const diskSilent = "its files could not be read in time"

// unlessHung runs work, which may block in a system call, and gives up when ctx ends. Only one call
// for each lock runs at a time, so that a disk that hangs does not collect threads.
func unlessHung[T any](ctx context.Context, lock *sync.Mutex, work func() T) (result T, ok bool) {
	retry := time.NewTicker(20 * time.Millisecond)
	defer retry.Stop()
	for !lock.TryLock() {
		select {
		case <-retry.C:
		case <-ctx.Done():
			return result, false
		}
	}
	done := make(chan T, 1)
	go func() {
		defer lock.Unlock()
		done <- work()
	}()
	select {
	case result = <-done:
		return result, true
	case <-ctx.Done():
		return result, false
	}
}
