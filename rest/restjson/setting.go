package restjson

// Setting is a parameter of PostgreSQL in the response of GET /settings, with its active and its
// configured value. A value that may hold a secret is not shown.
type Setting struct {
	Name           string `json:"name"`
	Runs           string `json:"runs"`
	RunsFrom       string `json:"runs_from"`
	Configured     string `json:"configured"`
	ConfiguredFrom string `json:"configured_from"`
	Differs        bool   `json:"differs,omitempty"`
	PendingRestart bool   `json:"pending_restart,omitempty"`
}

// The sources of a value. Any other source is the path of a file that the agent does not write.
const (
	FromCluster     = "cluster"      // the dynamic configuration
	FromMember      = "member"       // the member's own configuration
	FromAgent       = "agent"        // the agent decides it
	FromDefault     = "default"      // not set anywhere
	FromAlterSystem = "ALTER SYSTEM" // set on this server only
	FromStart       = "last start"   // the configuration at the server's last start
	FromPrimary     = "primary"      // a standby must not have less than its primary
	FromServer      = "server"       // PostgreSQL has it from its environment
)
