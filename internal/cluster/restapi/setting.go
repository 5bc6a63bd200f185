package restapi

// Setting is a parameter of PostgreSQL in the answer of GET /settings: what is in force, and what
// is configured. A value that may hold a secret is not shown.
type Setting struct {
	Name           string `json:"name"`
	Runs           string `json:"runs"`
	RunsFrom       string `json:"runs_from"`
	Configured     string `json:"configured"`
	ConfiguredFrom string `json:"configured_from"`
	Differs        bool   `json:"differs,omitempty"`
	PendingRestart bool   `json:"pending_restart,omitempty"`
}

// Where values are from. Others are the paths of files that the agent does not write.
const (
	FromCluster     = "cluster"      // the dynamic configuration
	FromMember      = "member"       // the member's own configuration
	FromAgent       = "agent"        // the agent decides it
	FromDefault     = "default"      // not set anywhere
	FromAlterSystem = "ALTER SYSTEM" // set on this server only
	FromStart       = "last start"   // as it was configured then
	FromPrimary     = "primary"      // a standby must not have less than its primary
	FromServer      = "server"       // PostgreSQL has it from its environment
)
