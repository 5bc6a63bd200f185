package patroni

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/consul"
	"github.com/tanist-ha/tanist/ha"
)

func status(state dcs.State, role dcs.Role) *ha.Status {
	return &ha.Status{
		State:    state,
		Named:    true,
		Settings: ha.Settings{TTL: 30 * time.Second},
		Member: dcs.MemberData{
			State:   state,
			Role:    role,
			ConnURL: "postgres://h:1/postgres",
			APIURL:  "http://h:2/patroni",
		},
	}
}

// The catalog lists a running member with its role, and does not list a stopped one. In any other
// state the entry stays as it is.
func TestEntry(t *testing.T) {
	cfg := &config.Config{Scope: "main", Name: "a"}
	on := &config.Consul{
		RegisterService:      true,
		Token:                "t",
		ServiceTags:          []string{"x"},
		ServiceCheckInterval: time.Second,
	}
	as := func(role dcs.Role) registration {
		return registration{
			token: "t",
			service: &consul.Service{
				Scope:         "main",
				Member:        "a",
				Role:          role,
				ConnURL:       "postgres://h:1/postgres",
				APIURL:        "http://h:2/patroni",
				Tags:          []string{"x"},
				CheckInterval: time.Second,
				TTL:           30 * time.Second,
			},
		}
	}
	for name, c := range map[string]struct {
		status *ha.Status
		want   registration
		known  bool
	}{
		"primary":        {status(dcs.StateRunning, dcs.RolePrimary), as(dcs.RolePrimary), true},
		"replica":        {status(dcs.StateRunning, dcs.RoleReplica), as(dcs.RoleReplica), true},
		"standby leader": {status(dcs.StateRunning, dcs.RoleStandbyLeader), as(dcs.RoleStandbyLeader), true},
		"promoted":       {status(dcs.StateRunning, dcs.RolePromoted), registration{}, false},
		"starting":       {status(dcs.StateStarting, dcs.RoleReplica), registration{}, false},
		"crashed":        {status(dcs.StateCrashed, dcs.RolePrimary), registration{}, false},
		"stopped":        {status(dcs.StateStopped, dcs.RoleDemoted), registration{}, true},
	} {
		got, known := wantedRegistration(cfg, on, c.status)
		if diff := cmp.Diff(c.want, got, cmp.AllowUnexported(registration{})); diff != "" || known != c.known {
			t.Errorf("%s: known %t, want -, got +:\n%s", name, known, diff)
		}
	}
	got, known := wantedRegistration(cfg, &config.Consul{}, status(dcs.StateRunning, dcs.RolePrimary))
	if got.service != nil || !known {
		t.Errorf("without register_service: %+v, known %t", got, known)
	}
}

// The entry is updated after each change of the section consul. That includes the token, which
// Consul stores with the entry.
//
//evidence:catalog
func TestEntryIsUpdatedAfterReload(t *testing.T) {
	on := config.Consul{RegisterService: true, Token: "t"}
	c := &catalog{agent: &Agent{cfg: &config.Config{Scope: "main", Name: "a"}}}
	running := status(dcs.StateRunning, dcs.RoleReplica)
	for _, step := range []struct {
		change string
		to     func(*config.Consul)
	}{
		{"first registration", func(*config.Consul) {}},
		{"another token", func(e *config.Consul) { e.Token = "u" }},
		{"tags", func(e *config.Consul) { e.ServiceTags = []string{"x"} }},
		{"off", func(e *config.Consul) { e.RegisterService = false }},
	} {
		step.to(&on)
		next := on
		c.section.Store(&next)
		if !c.needsUpdate(running) {
			t.Errorf("%s: no update is needed", step.change)
		}
		c.registered, _ = wantedRegistration(c.agent.cfg, &next, running)
		c.hasUpdated = true
		if c.needsUpdate(running) {
			t.Errorf("%s: an update is still needed", step.change)
		}
	}
	c.hasUpdated = false
	if !c.needsUpdate(running) {
		t.Error("an entry left by an earlier run is not checked for")
	}
	unnamed := status(dcs.StateStopped, dcs.RoleReplica)
	unnamed.Named = false
	if c.needsUpdate(unnamed) {
		t.Error("an agent whose name may be in use removes the other agent's entry")
	}
}
