package wire

import (
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/log/logging"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// Logger creates the logger that the log section describes. Call end before the exit.
func Logger(cfg config.Log, stderr io.Writer) (log *slog.Logger, level *slog.LevelVar, end func(), err error) {
	level = new(slog.LevelVar)
	level.Set(logging.Level(cfg.Level))
	out, closeFile := stderr, func() error { return nil }
	if cfg.Dir != "" {
		f, err := logging.OpenFile(cfg.Dir, cfg.FileSize, cfg.FileNum, fs.FileMode(cfg.Mode))
		if err != nil {
			return nil, nil, nil, err
		}
		out, closeFile = f, f.Close
	}
	log = logqueue.Wrap(logging.New(logging.Options{
		Output:       out,
		Level:        level,
		JSON:         cfg.Type == "json",
		Format:       cfg.Format,
		Fields:       parseLogFields(cfg.FormatFields),
		DateFormat:   cfg.DateFormat,
		StaticFields: cfg.StaticFields,
	}))
	return log, level, func() {
		if logqueue.Flush(log) { // otherwise Close would wait for the write
			_ = closeFile() // each write has reported its own error
		}
	}, nil
}

// parseLogFields parses a list of field names. An item {NAME: KEY} logs the field under another
// key. It returns nil if there are no fields.
func parseLogFields(list []any) (fields []logging.Field) {
	for _, item := range list {
		switch item := item.(type) {
		case string:
			fields = append(fields, logging.Field{Name: item, Key: item})
		case map[string]any:
			for _, name := range slices.Sorted(maps.Keys(item)) {
				if key, ok := item[name].(string); ok {
					fields = append(fields, logging.Field{Name: name, Key: key})
				}
			}
		}
	}
	return fields
}
