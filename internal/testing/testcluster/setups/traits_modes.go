//go:build linux

package setups

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
)

// ModeTraits are settings that change what the agents do.
func ModeTraits() []Trait {
	return []Trait{
		synchronousTrait("synchronous", "on", false),
		synchronousTrait("synchronous-strict", "on", true),
		synchronousTrait("quorum", "quorum", false),
		synchronousTrait("quorum-strict", "quorum", true),
		{
			Name: "sites", About: "a site for each member, and remote_only in synchronous mode", Apply: applySites,
			excludes: originsBefore("0.5.0"),
		},
		{Name: "failsafe", About: "failsafe_mode", Apply: applyFailsafe},
		{Name: "remove-data", About: "both remove_data_directory_* settings", Apply: applyRemoveData},
		{Name: "callbacks", About: "all callbacks, pre_promote and before_stop", Apply: applyCallbacks},
	}
}

func synchronousTrait(name, mode string, strict bool) Trait {
	return Trait{
		Name:   name,
		About:  fmt.Sprintf("synchronous_mode: %s, synchronous_mode_strict: %t", mode, strict),
		Choice: "synchronous mode",
		Apply: func(s *Setup) {
			s.Set("synchronous_mode", mode)
			s.Set("synchronous_mode_strict", strict)
			if s.source != nil { // a standby cluster ignores the mode
				return
			}
			s.Synchronous = true
			if strict { // true while the only standby that can be synchronous is restarted
				s.allowLogged(finding.CommitsBlocked, finding.NoWrites)
				s.allowWarning("level=WARNING event=state") // Patroni's line about the same
				s.AllowDiagnosis(finding.CommitsWouldWait)  // or after a failover to that standby
			}
			s.check(Healed, "a synchronous standby", s.hasSynchronousStandby)
		},
	}
}

func applySites(s *Setup) {
	s.EachHost(func(m *Member) error {
		m.Set("site", "site of "+m.Host)
		return nil
	})
	if s.Synchronous {
		s.Set("synchronous_cross_site", "remote_only")
	}
}

func (s *Setup) hasSynchronousStandby(ctx context.Context) error {
	const query = "select count(*) > 0 from pg_stat_replication where sync_state in ('sync', 'quorum')"
	if err := s.Turn.Leader.ExpectValue(ctx, "true", query); err != nil {
		return err
	}
	var sync struct {
		Leader   string
		Standbys string `json:"sync_standby"`
	}
	if err := s.readKey(ctx, "sync", &sync); err != nil {
		return err
	}
	// A standby with nofailover may be listed first. Until another one follows, nobody could lead.
	listed := strings.Split(sync.Standbys, ",")
	canSucceed := func(m *Member) bool { return m.mayLead() && slices.Contains(listed, m.Name) }
	if sync.Leader != s.Turn.Leader.Name || !slices.ContainsFunc(s.Members, canSucceed) {
		return fmt.Errorf("/sync is %+v", sync)
	}
	return nil
}

// readKey reads a JSON document of the cluster from the store.
func (s *Setup) readKey(ctx context.Context, name string, into any) error {
	kv, err := s.Store.Get(ctx, s.Key(name))
	if err != nil {
		return err
	}
	if kv == nil {
		return fmt.Errorf("there is no key /%s", name)
	}
	return json.Unmarshal([]byte(kv.Value), into)
}

func applyFailsafe(s *Setup) {
	s.Set("failsafe_mode", true)
	s.check(Healed, "/failsafe to list all members", func(ctx context.Context) error {
		var listed map[string]string
		if err := s.readKey(ctx, "failsafe", &listed); err != nil || len(listed) == len(s.Members) {
			return err
		}
		return fmt.Errorf("it has %v", listed)
	})
}

func applyRemoveData(s *Setup) {
	s.Set("postgresql.remove_data_directory_on_rewind_failure", true)
	s.Set("postgresql.remove_data_directory_on_diverged_timelines", true)
}

// applyCallbacks log the role that they receive, which one that moves a service address would act
// on.
func applyCallbacks(s *Setup) {
	const calls = "callbacks.log"
	s.EachHost(func(m *Member) error {
		script, err := m.WriteFile("callback.sh", `echo "$1 $2" >>`+filepath.Join(m.Dir, calls)+"\n")
		for _, event := range []string{"on_start", "on_stop", "on_restart", "on_reload", "on_role_change"} {
			m.Set("postgresql.callbacks."+event, "/bin/sh "+script)
		}
		m.Set("postgresql.pre_promote", "/bin/true")
		m.Set("postgresql.before_stop", "/bin/true")
		return err
	})
	s.check(Answered, "the last callback to have the member's role", func(context.Context) error {
		for _, m := range s.Members {
			text, err := os.ReadFile(filepath.Join(m.Dir, calls))
			if err != nil {
				return err
			}
			lines := strings.Split(strings.TrimSpace(string(text)), "\n")
			last := lines[len(lines)-1]
			if strings.HasPrefix(last, "on_stop") || !strings.HasSuffix(last, " "+m.role()) {
				return fmt.Errorf("%s is the %s, and was last told %q", m.Name, m.role(), last)
			}
		}
		return nil
	})
}

func (m *Member) role() string {
	switch {
	case m != m.Setup.Turn.Leader:
		return "replica"
	case m.Setup.source != nil:
		return "standby_leader"
	}
	return "primary"
}
