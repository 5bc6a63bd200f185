package etcdprocess

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
)

// logSender is the child's log. The parent's handler filters and formats its lines.
type logSender struct {
	child *child
	level slog.Level
	attrs []slog.Attr
}

// Enabled implements slog.Handler.
func (h *logSender) Enabled(_ context.Context, level slog.Level) bool { return level >= h.level }

// WithAttrs implements slog.Handler.
func (h *logSender) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &logSender{h.child, h.level, slices.Concat(h.attrs, attrs)}
}

// WithGroup implements slog.Handler. The embedded etcd uses no groups.
func (h *logSender) WithGroup(string) slog.Handler { return h }

// Handle implements slog.Handler.
func (h *logSender) Handle(_ context.Context, r slog.Record) error {
	line := &logLine{Level: r.Level, Message: r.Message}
	r.AddAttrs(h.attrs...)
	for a := range r.Attrs {
		if v := a.Value.Resolve(); v.Kind() == slog.KindInt64 || v.Kind() == slog.KindUint64 {
			line.Attrs = append(line.Attrs, logAttr{Key: a.Key, Number: json.Number(v.String())})
		} else {
			line.Attrs = append(line.Attrs, logAttr{Key: a.Key, Text: v.String()})
		}
	}
	h.child.send(event{Log: line})
	return nil
}

func (l *logLine) writeTo(log *slog.Logger) {
	attrs := make([]slog.Attr, len(l.Attrs))
	for i, a := range l.Attrs {
		if attrs[i] = slog.String(a.Key, a.Text); a.Number != "" {
			attrs[i] = slog.Any(a.Key, a.Number)
		}
	}
	log.LogAttrs(context.Background(), l.Level, l.Message, attrs...)
}

// stderrLimit is enough for the message of a crash and the stack that caused it.
const stderrLimit = 8 << 10

// stderrHead keeps the beginning of the child's standard error, where Go reports a crash.
type stderrHead struct{ text []byte }

// Write implements io.Writer.
func (h *stderrHead) Write(p []byte) (int, error) {
	h.text = append(h.text, p[:min(len(p), stderrLimit-len(h.text))]...)
	return len(p), nil
}

// crash returns the line in which Go names the cause of a crash, or "".
func (h *stderrHead) crash() string {
	for line := range strings.Lines(string(h.text)) {
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}
