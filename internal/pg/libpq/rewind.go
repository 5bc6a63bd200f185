package libpq

// RewindFunctions are what pg_rewind calls on its source (PostgreSQL documentation, pg_rewind).
var RewindFunctions = []string{
	"pg_ls_dir(text, boolean, boolean)", "pg_stat_file(text, boolean)", "pg_read_binary_file(text)",
	"pg_read_binary_file(text, bigint, bigint, boolean)",
}
