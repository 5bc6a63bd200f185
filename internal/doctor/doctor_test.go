package doctor

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/identity"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// fakeNode is member a, which leads; b is its standby.
type fakeNode struct {
	status   ha.Status
	findings map[string][]finding.Finding
}

func (n *fakeNode) Status() *ha.Status { return &n.status }

func (n *fakeNode) SetFindings(source string, all ...finding.Finding) { n.findings[source] = all }

// fakeServer answers each login for replication with err.
type fakeServer struct {
	inspection.Server
	err    error
	logins int
}

func (s *fakeServer) OtherDirs() map[string]string { return nil }

func (s *fakeServer) DataDir() string { return "/data" }

func (s *fakeServer) LogInForReplication(context.Context, string, int) error {
	s.logins++
	return s.err
}

func (s *fakeServer) LogInForSlotSync(context.Context, string, int) error {
	return &postgres.ServerError{Code: postgres.CodeInvalidAuth, Message: "no pg_hba.conf entry"}
}

func running(name string) dcs.Member {
	return dcs.Member{Name: name, Data: dcs.MemberData{
		State: dcs.StateRunning, ConnURL: "postgres://" + name + ":5432/postgres", Tanist: "0.3.0",
	}}
}

func newMember() (*Member, *fakeNode, *fakeServer) {
	node, server := &fakeNode{findings: map[string][]finding.Finding{}}, &fakeServer{}
	node.status = ha.Status{Name: "a", State: dcs.StateRunning, Cluster: dcs.Cluster{
		Leader: &dcs.Leader{Name: "a"}, Members: []dcs.Member{running("a"), running("b")},
	}}
	accept := func(context.Context) error { return nil }
	return &Member{Node: node, Server: server, Peers: resttest.Peers{}, TryWrite: accept}, node, server
}

var (
	wrongPassword = &postgres.ServerError{Code: postgres.CodeInvalidPassword, Message: "password authentication failed"}
	starting      = &postgres.ServerError{Code: postgres.CodeCannotConnectNow, Message: "starting up"}
	errRefused    = errors.New("dial error: connection refused")
)

func TestLoginFailsOnlyIfThePeerRuns(t *testing.T) {
	runs := resttest.Peers{"b": {State: dcs.StateRunning, Position: postgres.Position{LSN: 1}}}
	for name, c := range map[string]struct {
		err   error
		peers resttest.Peers
		want  Outcome
	}{
		"admitted":           {nil, nil, Passed},
		"rejected":           {wrongPassword, nil, Failed},
		"starting":           {starting, runs, Unknown},
		"full":               {&postgres.ServerError{Code: postgres.CodeTooManyConnections}, runs, Unknown},
		"host is lost":       {errRefused, nil, Unknown},
		"server has stopped": {errRefused, resttest.Peers{"b": {State: dcs.StateRunning}}, Unknown},
		"firewall":           {errRefused, runs, Failed},
		"slow":               {context.DeadlineExceeded, runs, Unknown},
	} {
		m, _, server := newMember()
		m.Peers, server.err = c.peers, c.err
		if got := m.Report(t.Context(), Request{Only: Replication}).Checks[0]; got.Outcome != c.want {
			t.Errorf("%s: %+v, want %s", name, got, c.want)
		}
	}
}

func TestWatchReportsWhatLasts(t *testing.T) {
	m, node, server := newMember()
	w, now := watcher{m: m}, time.Now()
	for i, step := range []struct {
		after            time.Duration
		err              error
		logins, findings int
	}{
		{0, nil, 1, 0},
		{recheckInterval, wrongPassword, 1, 0}, // not due
		{time.Minute, wrongPassword, 2, 0},     // once is not enough
		{recheckInterval, nil, 3, 0},
		{time.Minute, wrongPassword, 4, 0},
		{recheckInterval, wrongPassword, 5, 1},
		{recheckInterval, starting, 6, 1}, // unknown ends nothing
		{recheckInterval, nil, 7, 0},
	} {
		now, server.err = now.Add(step.after), step.err
		w.watchContacts(t.Context(), now, node.Status())
		if got := node.findings["logins"]; server.logins != step.logins || len(got) != step.findings {
			t.Fatalf("step %d: %d logins, findings %v; want %+v", i, server.logins, got, step)
		}
	}
}

// loginLog counts logins by host.
type loginLog struct {
	inspection.Server
	mu sync.Mutex
	to map[string]int
}

func (l *loginLog) LogInForReplication(_ context.Context, host string, _ int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.to[host]++
	return nil
}

func TestWatchTriesMembersInTurn(t *testing.T) {
	for _, c := range []struct {
		self             string
		members, minutes int
	}{{"a", 3, 1}, {"b", 3, 1}, {"a", 15, 7}, {"b", 15, 13}, {"o", 15, 13}} {
		m, node, _ := newMember()
		logins, want := &loginLog{to: map[string]int{}}, map[string]int{}
		m.Server, node.status.Name, node.status.Cluster.Members = logins, c.self, nil
		for name := range strings.SplitSeq("abcdefghijklmno"[:c.members], "") {
			node.status.Cluster.Members = append(node.status.Cluster.Members, running(name))
			want[name] = 2 // at first sight, and in its turn
		}
		want["a"] = 1 + c.minutes // the leader
		delete(want, c.self)
		w, began := watcher{m: m}, time.Now()
		for d := time.Duration(0); d <= time.Duration(c.minutes)*time.Minute; d += recheckInterval {
			w.watchContacts(t.Context(), began.Add(d), node.Status())
		}
		if !maps.Equal(logins.to, want) {
			t.Errorf("%+v: logins %v, want %v", c, logins.to, want)
		}
	}
}

func TestWatchLeavesChangingMembersAlone(t *testing.T) {
	for name, change := range map[string]func(*ha.Status){
		"starts":         func(s *ha.Status) { s.State = dcs.StateStarting },
		"is promoted":    func(s *ha.Status) { s.Task = string(postgres.TaskPromote) },
		"stops":          func(s *ha.Status) { s.ShuttingDown = true },
		"no leader":      func(s *ha.Status) { s.Cluster.Leader = nil },
		"peer is cloned": func(s *ha.Status) { s.Cluster.Members[1].Data.State = dcs.StateCreating },
	} {
		m, node, server := newMember()
		change(&node.status)
		w := watcher{m: m, certificatesDue: time.Now().Add(time.Hour)}
		if w.round(t.Context(), time.Now()); server.logins != 0 {
			t.Errorf("%s: it has tried a login", name)
		}
	}
}

func TestUnfollowableNeedsProof(t *testing.T) {
	login := func(from string, o Outcome) Check {
		return Check{Name: ReplicationLogin, Member: from, Peer: "b", Outcome: o}
	}
	for name, c := range map[string]struct {
		checks []Check
		want   bool
	}{
		"admits nobody":             {[]Check{login("a", Failed), login("c", Failed)}, true},
		"the third does not answer": {[]Check{login("a", Failed)}, true},
		"only the leader is broken": {[]Check{login("a", Failed), login("c", Passed)}, false},
		"the leader cannot tell":    {[]Check{login("a", Unknown), login("c", Failed)}, false},
	} {
		if got := unfollowable("a", c.checks); (got["b"] != "") != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestMembersWithoutReportAreUnknown(t *testing.T) {
	patroni := running("patroni")
	patroni.Data.Tanist = ""
	for want, c := range map[string]struct {
		member dcs.Member
		code   int
		err    error
	}{
		"run by Patroni":  {patroni, 200, nil},
		"the checks need": {running("old"), 503, nil},
		"status 401":      {running("guarded"), 401, nil},
		"does not answer": {running("dead"), 0, context.DeadlineExceeded},
	} {
		get := func(context.Context, dcs.Member, string) (int, []byte, error) {
			return c.code, []byte(`{"state":"running","server_version":150018}`), c.err
		}
		check := checkAgent(dcs.Cluster{}, askMember(t.Context(), get, c.member, Everything.target()))
		if check.Outcome != Unknown || !strings.Contains(check.Detail, want) {
			t.Errorf("%s: %+v", want, check)
		}
		if statusOf(check.Findings, []Check{check}) == StatusOK {
			t.Errorf("%s: the status is OK", want)
		}
	}
}

func TestCollationVersions(t *testing.T) {
	var replies []Reply
	for i, versions := range []map[string]string{{libc: "2.36", icu: "153.120"}, {libc: "2.41", icu: "153.120"}, nil} {
		r := Reply{Member: running("abc"[i : i+1])}
		r.ServerVersion, r.Server = 150018, &ServerFacts{Collations: versions}
		replies = append(replies, r)
	}
	found := checkVersions(replies).Findings
	if len(found) != 1 || found[0].Kind != finding.CollationsDiffer ||
		!strings.HasSuffix(found[0].Message, "libc: 2.36 on a; 2.41 on b") {
		t.Errorf("found %+v", found)
	}
	if found := checkVersions(replies[1:]).Findings; len(found) > 0 {
		t.Errorf("beside a member that reports none: %+v", found)
	}
}

func TestClocks(t *testing.T) {
	now := time.Now()
	reply := func(name string, ahead, roundTrip time.Duration) Reply {
		at := now.Add(ahead + roundTrip/2)
		report := Report{Began: at, Ended: at}
		return Reply{Member: running(name), Report: report, sent: now, received: now.Add(roundTrip)}
	}
	const fast = 10 * time.Millisecond
	for name, c := range map[string]struct {
		other Reply
		want  Status
	}{
		"equal, and ours is wrong": {reply("b", time.Hour, fast), StatusOK},
		"a minute apart":           {reply("b", time.Hour+time.Minute, fast), StatusWarning},
		"too slow to tell":         {reply("b", time.Hour, 30*time.Second), StatusUnknown},
		"no report":                {Reply{Problem: "dead"}, StatusUnknown},
	} {
		check := checkClocks([]Reply{reply("a", time.Hour, fast), c.other}, ha.DefaultSettings())
		if got := statusOf(check.Findings, []Check{check}); got != c.want {
			t.Errorf("%s: %s, %+v", name, got, check)
		}
	}
}

func TestSlowStore(t *testing.T) {
	m, node, _ := newMember()
	m.Load = func(context.Context) (dcs.Cluster, error) {
		<-time.After(time.Millisecond)
		return dcs.Cluster{}, nil
	}
	for timeout, want := range map[time.Duration]Outcome{time.Millisecond: Failed, time.Hour: Passed} {
		node.status.Settings.RetryTimeout = timeout
		if got := m.checkStore(t.Context(), node.Status()); got.Outcome != want {
			t.Errorf("retry_timeout %s: %+v", timeout, got)
		}
	}
}

func TestProgramsOfShell(t *testing.T) {
	m, _, _ := newMember()
	for command, want := range map[string][]string{
		"test ! -f /a/%f && cp %p /a/%f":  {"cp"},
		"bin/push %p":                     {"/data/bin/push"},
		"cmp %p /a/%f || { other %p; }":   {"cmp"},
		"PATH=/opt/bin wal-g wal-push %p": nil,
		"cd /opt && ./push %p":            nil,
		"true":                            nil,
	} {
		if got := m.programsOfShell(command); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", command, got, want)
		}
	}
}

func TestDecisiveCertificate(t *testing.T) {
	early, late := time.Now(), time.Now().AddDate(1, 0, 0)
	if got := decisive([]*x509.Certificate{{NotAfter: late}, {NotAfter: early, IsCA: true}}); got.NotAfter != early {
		t.Error("a chain outlives one of its links")
	}
	bundle := []*x509.Certificate{{NotAfter: early, IsCA: true}, {NotAfter: late, IsCA: true}}
	if got := decisive(bundle); got.NotAfter != late {
		t.Error("a bundle ends with an authority that was replaced")
	}
}

func TestCandidatesAreThoseOfAnElection(t *testing.T) {
	standby := func(timeline postgres.Timeline, age time.Duration) ha.PeerAnswer {
		at := postgres.Position{Timeline: timeline, LSN: 1}
		return ha.PeerAnswer{Reachable: true, InRecovery: true, Position: at, Age: age}
	}
	quorum := &dcs.Sync{Leader: "a", Standby: "b,c", Quorum: 1}
	for name, tc := range map[string]struct {
		sync *dcs.Sync
		c    ha.PeerAnswer
		want string
	}{
		"sound":             {quorum, standby(2, 0), "b c"},
		"a vote is missing": {quorum, ha.PeerAnswer{}, ""},
		"a voter hangs":     {quorum, standby(2, time.Minute), ""},
		"an older timeline": {nil, standby(1, 0), "b"},
	} {
		c := dcs.Cluster{Leader: &dcs.Leader{Name: "a"}, Sync: tc.sync}
		c.Members = []dcs.Member{running("a"), running("b"), running("c")}
		s := ha.DefaultSettings()
		s.CheckTimeline = true
		check, able := checkCandidates(c, s, map[string]ha.PeerAnswer{
			"a": {Reachable: true, Position: postgres.Position{Timeline: 2, LSN: 1}}, "b": standby(2, 0), "c": tc.c,
		})
		if strings.Join(able, " ") != tc.want || (check.Outcome == Failed) != (tc.want == "") {
			t.Errorf("%s: %v, %+v", name, able, check)
		}
	}
}

func TestStrangerAtPeersAddressIsFinding(t *testing.T) {
	m, node, _ := newMember()
	m.Get = func(_ context.Context, to dcs.Member, _ string) (int, []byte, error) {
		return 0, nil, identity.Check(identity.Agent{Name: to.Name}, identity.Agent{Name: "a"})
	}
	check := m.checkPeerAPI(t.Context(), contactsOf(&node.status)[0])
	if check.Outcome != Failed || !strings.Contains(check.Detail, "another agent answers") {
		t.Errorf("%+v", check)
	}
}

func TestMissingCopyOfSlotHasTheRemedyOfList(t *testing.T) {
	listed := finding.New(finding.SlotWithoutCopy, "b", "b has no copy (hint: tag it nofailover)")
	standby := Reply{Member: running("b"), Report: Report{Server: &ServerFacts{}}}
	standby.Member.Data.TanistFindings = []finding.Finding{listed}
	leader := Reply{Report: Report{Server: &ServerFacts{KeptSlots: []string{"orders"}}}}
	got := compareSlots(Check{Member: "b"}, dcs.Cluster{}, standby, leader)
	if got.Findings[0].Remedy != listed.Remedy {
		t.Errorf("%v", got.Findings)
	}
}

func TestLoginOfTheSlotSyncWorker(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*ha.Status)
		fails  bool
	}{
		"a failover slot": {func(*ha.Status) {}, true},
		"another slot": {func(st *ha.Status) {
			st.Cluster.Status.Slots = map[string]uint64{"copied:cdc": 1}
		}, false},
		"nofailover":    {func(st *ha.Status) { st.Settings.Tags.NoFailover = true }, false},
		"a cascade":     {func(st *ha.Status) { st.Settings.Tags.ReplicateFrom = "b" }, false},
		"nobody copies": {func(st *ha.Status) { st.Settings.Slots.Permanent = nil }, false},
		"the user's setting": {func(st *ha.Status) {
			st.Settings.Postgres = postgres.Settings{Parameters: map[string]string{"sync_replication_slots": "on"}}
		}, true},
	} {
		m, node, _ := newMember()
		st := &node.status
		st.Cluster.Status.Slots, st.Settings.Postgres.UseSlots = map[string]uint64{"synced:cdc": 1}, true
		st.Settings.Slots.Permanent = []ha.PermanentSlot{
			{NamedSlot: postgres.NamedSlot{Name: "cdc", Database: "d", Plugin: "p"}},
		}
		c.change(st)
		found := findingsOf(m.contactAll(t.Context(), contactsOf(st)))
		if (len(found) == 1 && found[0].Kind == finding.SlotSyncLoginFails) != c.fails {
			t.Errorf("%s: %v", name, found)
		}
	}
}
