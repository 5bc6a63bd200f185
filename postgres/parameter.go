package postgres

// Parameter compares a setting of a running server with its configured value.
type Parameter struct {
	Name     string
	Runs     string // the value in force
	RunsFrom ParameterSource
	// Wanted is the configured value. Another source may override it.
	Wanted     string
	WantedFrom ParameterSource
	Differs    bool // two spellings of one value do not differ
	Restart    bool // the configured value waits for a restart
	FreeText   bool // the values may be any text, and so hold a secret
}

// ParameterSource is where a value is from: one of these, or the path of a file that is not written
// by the agent.
type ParameterSource string

// Sources of values.
const (
	FromSettings    ParameterSource = "settings"     // the agent's configuration
	FromAgent       ParameterSource = "agent"        // added by the agent itself
	FromAlterSystem ParameterSource = "ALTER SYSTEM" // postgresql.auto.conf
	FromDefault     ParameterSource = "default"
	FromStart       ParameterSource = "last start" // the server was started with it
	FromPrimary     ParameterSource = "primary"    // a standby must not have less than its primary
	FromElsewhere   ParameterSource = "server"     // PostgreSQL has it from its environment, or has computed it
)
