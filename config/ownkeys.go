package config

import (
	"strings"

	"github.com/tanist-ha/tanist/internal/input/document"
)

// unhonouredKeys are keys of the local file that ask for something which this release does not do.
var unhonouredKeys = []string{
	"log.loggers", // names of Python's modules
}

// needlessKeys tune parts of Patroni that have no counterpart here, so that nobody misses anything.
var needlessKeys = []string{
	"thread_pool_size", "thread_stack_size", "restapi.thread_pool_size", "restapi.request_queue_size",
	"log.traceback_level", "log.max_queue_size", "log.deduplicate_heartbeat_logs",
	"postgresql.pg_ctl_timeout", "postgresql.bin_name.pg_ctl", "postgresql.bin_name.pg_isready",
}

// withoutEffect names what the local file sets in vain.
func (c *Config) withoutEffect(report *document.Report) {
	for _, key := range unhonouredKeys {
		if c.asks(key) {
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
	for _, key := range needlessKeys {
		if c.asks(key) {
			needless = append(needless, key)
		}
	}
	if len(needless) > 0 {
		report.Notice("no effect here, as there is nothing to tune: %s", strings.Join(needless, ", "))
	}
}

// asks reports whether the sources set key to something that is not off.
func (c *Config) asks(key string) bool {
	v := c.value(path(key))
	on, isBool := document.BoolOf(v)
	return v != nil && v != "" && !(isBool && !on)
}
