package table

import "github.com/tanist-ha/tanist/internal/cluster/restapi"

// MemberSetting is one setting as a member reports it.
type MemberSetting struct {
	Member string
	restapi.Setting
}

// Settings is the table of what servers run with, and what is configured.
func Settings(settings []MemberSetting) Table {
	t := Table{
		columns: []string{"Member", "Parameter", "Runs", "Runs From", "Configured", "Configured In", "Pending Restart"},
	}
	for _, s := range settings {
		pending := ""
		if s.PendingRestart {
			pending = "*"
		}
		t.rows = append(t.rows, []any{s.Member, s.Name, s.Runs, s.RunsFrom, s.Configured, s.ConfiguredFrom, pending})
	}
	return t
}
