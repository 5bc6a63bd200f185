package logging

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
)

// Field is a field of Python's log records, and the key under which a line of JSON has it.
type Field struct{ Name, Key string }

// newJSON returns the logger for JSON lines. Without Options.Fields a line has slog's time, level
// and msg, and also the fields that Format names, so that filters written for Patroni still work.
func newJSON(o Options) *slog.Logger {
	fields, replace := o.Fields, dropBuiltinFields
	if fields == nil {
		replace = pythonLevels
		for _, p := range parseFormat(o.Format) {
			if p.field != "" {
				fields = append(fields, Field{p.field, p.field})
			}
		}
	}
	lines := slog.NewJSONHandler(o.Output, &slog.HandlerOptions{Level: o.Level, ReplaceAttr: replace})
	log := slog.New(&jsonHandler{lines, fields, timeLayout(o.DateFormat), o.Fields != nil})
	for _, name := range slices.Sorted(maps.Keys(o.StaticFields)) {
		log = log.With(name, o.StaticFields[name])
	}
	return log
}

// pythonLevels writes levels as Patroni's users filter for them.
func pythonLevels(groups []string, a slog.Attr) slog.Attr {
	if l, ok := a.Value.Any().(slog.Level); ok && len(groups) == 0 && a.Key == slog.LevelKey {
		return slog.String(slog.LevelKey, levelName(l))
	}
	return a
}

// dropBuiltinFields removes slog's own level and message, whose keys may clash with those of
// fields.
func dropBuiltinFields(groups []string, a slog.Attr) slog.Attr {
	_, level := a.Value.Any().(slog.Level)
	if len(groups) == 0 && (level && a.Key == slog.LevelKey || a.Key == slog.MessageKey && a.Value.String() == "") {
		return slog.Attr{}
	}
	return a
}

// jsonHandler puts fields of Python's log records into slog's lines.
type jsonHandler struct {
	slog.Handler
	fields       []Field
	layout       string
	omitBuiltins bool // slog's own fields are left out
}

// Handle implements slog.Handler.
func (h *jsonHandler) Handle(ctx context.Context, r slog.Record) error {
	line := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	if h.omitBuiltins {
		line = slog.Record{Level: r.Level}
	}
	for _, f := range h.fields {
		value := fieldValue(f.Name, r, h.layout)
		switch f.Name {
		case "levelno", "process", "created", "msecs":
			line.AddAttrs(slog.Any(f.Key, json.Number(value)))
		default:
			line.AddAttrs(slog.String(f.Key, value))
		}
	}
	r.Attrs(func(a slog.Attr) bool {
		line.AddAttrs(a)
		return true
	})
	return h.Handler.Handle(ctx, line)
}

// WithAttrs implements slog.Handler.
func (h *jsonHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &jsonHandler{h.Handler.WithAttrs(attrs), h.fields, h.layout, h.omitBuiltins}
}

// WithGroup implements slog.Handler.
func (h *jsonHandler) WithGroup(name string) slog.Handler {
	return &jsonHandler{h.Handler.WithGroup(name), h.fields, h.layout, h.omitBuiltins}
}
