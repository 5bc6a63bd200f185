package postgres

// Parameter is a setting of a running server beside what is configured.
type Parameter struct {
	Name     string
	Runs     string // the value in force
	RunsFrom ParameterSource
	// Wanted is the value that is configured; what overrules it may be in force.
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
	FromSettings    ParameterSource = "settings"     // what the agent was told
	FromAgent       ParameterSource = "agent"        // what it adds itself
	FromAlterSystem ParameterSource = "ALTER SYSTEM" // postgresql.auto.conf
	FromDefault     ParameterSource = "default"
	FromStart       ParameterSource = "last start" // the server was started with it
	FromPrimary     ParameterSource = "primary"    // a standby must not have less than its primary
	FromElsewhere   ParameterSource = "server"     // PostgreSQL has it from its environment, or has computed it
)
