package config

import "github.com/tanist-ha/tanist/internal/config/document"

// unhonouredKeys are keys of the local file for features that this release does not have.
var unhonouredKeys = []string{
	"log.loggers", // names of Python's modules
}

// patroniTuningKeys tune parts of Patroni that do not exist here, so no feature is lost.
var patroniTuningKeys = []string{
	"thread_pool_size", "thread_stack_size", "restapi.thread_pool_size", "restapi.request_queue_size",
	"log.traceback_level", "log.max_queue_size", "log.deduplicate_heartbeat_logs",
	"postgresql.pg_ctl_timeout", "postgresql.bin_name.pg_ctl", "postgresql.bin_name.pg_isready",
	"kubernetes.retriable_http_codes",
}

// reportUnusedKeys reports the keys of the local file that have no effect.
func (c *Config) reportUnusedKeys(report *document.Report) {
	for _, key := range unhonouredKeys {
		if c.isEnabled(key) {
			report.Unhonoured(key)
		}
	}
	if c.Log.FormatFields != nil && c.Log.Type != "json" {
		report.Unhonoured("log.format as a list, without log.type json")
	}
	if len(c.Log.StaticFields) > 0 && c.Log.Type != "json" {
		report.Unhonoured("log.static_fields without log.type json")
	}
	var needless []string
	for _, key := range patroniTuningKeys {
		if c.isEnabled(key) {
			needless = append(needless, key)
		}
	}
	if len(needless) > 0 {
		report.NoEffect(needless...)
	}
}

// isEnabled reports whether the sources set key to a value other than off.
func (c *Config) isEnabled(key string) bool {
	v := c.rawValue(keyPath(key))
	on, isBool := document.BoolOf(v)
	return v != nil && v != "" && !(isBool && !on)
}
