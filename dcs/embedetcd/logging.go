package embedetcd

import (
	"context"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// newLogger makes the logger that etcd writes to, until over says that the member has ended: what
// etcd complains of then is its own end. What etcd calls fatal, and its panics, call died and end
// the goroutine instead of the process. So does the one end of a member that etcd only logs: it was
// removed from its cluster.
func newLogger(to *slog.Logger, died func(string), over func() bool) *zap.Logger {
	if to == nil {
		to = slog.New(slog.DiscardHandler)
	}
	hook := dieHook(died)
	return zap.New(&bridge{to: to, died: died, over: over, complaints: new(complaints)}, zap.WithFatalHook(hook), zap.WithPanicHook(hook))
}

// serverError is what etcd logs when the other members have told it that it is one of them no
// longer.
const serverError = "server error"

// dieHook runs after an entry of level panic or fatal was written, on the goroutine that wrote it.
type dieHook func(string)

func (d dieHook) OnWrite(e *zapcore.CheckedEntry, fields []zapcore.Field) {
	d(described(e.Message, fields))
	runtime.Goexit()
}

func described(text string, fields []zapcore.Field) string {
	for _, f := range fields {
		if err, ok := f.Interface.(error); ok && f.Type == zapcore.ErrorType {
			text += ": " + err.Error()
		}
	}
	return text
}

// bridge is a zap core that writes to slog.
type bridge struct {
	to         *slog.Logger
	died       func(string)
	over       func() bool
	complaints *complaints
	fields     []zapcore.Field
}

// Enabled lets warnings through in any case: one of them is looked at.
func (b *bridge) Enabled(l zapcore.Level) bool {
	return l >= zapcore.WarnLevel || b.to.Enabled(context.Background(), level(l))
}

// level maps etcd's levels: what it tells in passing is detail to whoever embeds it.
func level(l zapcore.Level) slog.Level {
	switch {
	case l < zapcore.InfoLevel:
		return slog.LevelDebug - 4
	case l == zapcore.InfoLevel:
		return slog.LevelDebug
	case l == zapcore.WarnLevel:
		return slog.LevelWarn
	}
	return slog.LevelError
}

func (b *bridge) With(fields []zapcore.Field) zapcore.Core {
	with := *b
	with.fields = append(slices.Clone(b.fields), fields...)
	return &with
}

func (b *bridge) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if b.Enabled(e.Level) {
		return to.AddCore(e, b)
	}
	return to
}

func (b *bridge) Write(e zapcore.Entry, fields []zapcore.Field) error {
	if e.Message == serverError {
		b.died(described("it is no longer a member of its cluster", fields) + "; to let it join again, under a new identity, stop it and empty its data directory")
	}
	level := level(e.Level)
	if b.over() || (e.Level == zapcore.WarnLevel || e.Level == zapcore.ErrorLevel) && routine(e.Message) && !b.complaints.last(e.Message, e.Time) {
		level = slog.LevelDebug
	}
	if !b.to.Enabled(context.Background(), level) {
		return nil
	}
	enc := zapcore.NewMapObjectEncoder()
	for _, f := range slices.Concat(b.fields, fields) {
		f.AddTo(enc)
	}
	attrs := make([]slog.Attr, 0, len(enc.Fields)+1)
	attrs = append(attrs, slog.String("component", "etcd"))
	for _, k := range slices.Sorted(maps.Keys(enc.Fields)) {
		attrs = append(attrs, slog.Any(k, enc.Fields[k]))
	}
	b.to.LogAttrs(context.Background(), level, e.Message, attrs...)
	return nil
}

func (b *bridge) Sync() error { return nil }

// routine reports whether a complaint of etcd is harmless as long as it passes. Examples are a slow
// request, a restarted member, a quorum that is not there yet, and the way in which etcd is
// embedded here.
func routine(message string) bool {
	return slices.ContainsFunc([]string{
		"took too long", "request stats", "slow fdatasync", "buffer is full",
		"streaming connection with remote peer", "peer became inactive", "prober detected unhealthy status", "failed to find remote peer", "failed to reach the peer URL", "failed to get version", "failed to unmarshal response",
		"read index", "ReadIndex", "quorum is not active",
		"Running http and grpc server on single port", "simple token is not cryptographically signed",
		"failed to update cluster version", "failed to publish local member", "failed to get downgrade enabled status",
		"failed to read body of response", "because current member isn't a leader",
		// of a database that was made a moment ago
		"Failed to detect schema version", "failed to update storage version",
	}, func(part string) bool { return strings.Contains(message, part) })
}

// complaints are etcd's routine warnings. Only what it goes on to complain of is worth a line.
type complaints struct {
	mu    sync.Mutex
	known map[string]*complaint // by message
}

type complaint struct{ first, newest, told time.Time }

// last notes a complaint, and reports whether it lasts and was not told for a while.
func (c *complaints) last(message string, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.known[message]
	if k == nil || now.Sub(k.newest) > soon/2 { // etcd repeats within seconds what lasts
		k = &complaint{first: now}
		if c.known == nil {
			c.known = map[string]*complaint{}
		}
		c.known[message] = k
	}
	k.newest = now
	if now.Sub(k.first) < soon || !k.told.IsZero() && now.Sub(k.told) < again {
		return false
	}
	k.told = now
	return true
}
