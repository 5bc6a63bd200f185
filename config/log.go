package config

import (
	"math"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
)

// Log is the section log.
type Log struct {
	Type           string // plain or json
	Level          string // DEBUG, INFO, WARNING, ERROR or CRITICAL
	TracebackLevel string
	Format         string
	FormatFields   []any // the list form of log.format, for json
	DateFormat     string
	StaticFields   map[string]string
	MaxQueueSize   int
	Dir            string // "": standard error; else DIR/patroni.log
	FileNum        int    // files kept
	FileSize       int64  // bytes before the file is rotated
	Mode           int    // of the file, 0: by umask
	Loggers        map[string]string
	Deduplicate    bool
}

func (c *Config) readLog(s *document.Section) {
	l := Log{
		Type:           s.OneOf("type", "plain", "json"),
		Level:          readLogLevel(s, "level", "INFO"),
		TracebackLevel: readLogLevel(s, "traceback_level", "ERROR"),
		DateFormat:     s.Text("dateformat", ""),
		StaticFields:   s.TextMap("static_fields"),
		MaxQueueSize:   int(s.Integer("max_queue_size", 1000, 0, math.MaxInt32, "")),
		Dir:            s.Text("dir", ""),
		FileNum:        int(s.Integer("file_num", 4, 0, math.MaxInt32, "")),
		FileSize:       s.Integer("file_size", 25_000_000, 0, math.MaxInt64, ""),
		Mode:           int(s.Integer("mode", 0, 0, 0o777, "")),
		Deduplicate:    s.Boolean("deduplicate_heartbeat_logs", false),
	}
	if list, ok := s.Get("format").([]any); ok {
		l.FormatFields = list
	} else {
		l.Format = s.Text("format", "")
	}
	loggers := s.Sub("loggers")
	for _, name := range document.SortedKeys(loggers.Values) {
		if l.Loggers == nil {
			l.Loggers = map[string]string{}
		}
		l.Loggers[name] = readLogLevel(loggers, name, "INFO")
	}
	c.Log = l
	s.Done()
}

// readLogLevel reads one of Python's log levels; WARN and FATAL are the older spellings of WARNING
// and CRITICAL.
func readLogLevel(s *document.Section, key, def string) string {
	levels := []string{"debug", "info", "warning", "error", "critical", "warn", "fatal"}
	levels = slices.DeleteFunc(levels, func(l string) bool { return strings.EqualFold(l, def) })
	levels = slices.Insert(levels, 0, strings.ToLower(def)) // OneOf takes the first as the default
	switch l := strings.ToUpper(s.OneOf(key, levels...)); l {
	case "WARN":
		return "WARNING"
	case "FATAL":
		return "CRITICAL"
	default:
		return l
	}
}
