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

	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// newLogger returns the logger for etcd. Once hasEnded reports true, all entries are logged at
// debug level, because they are only about the shutdown. Fatal and panic entries call onFatal and
// end the goroutine instead of the process. Removal from the cluster, which etcd merely logs, also
// calls onFatal.
func newLogger(to *slog.Logger, onFatal func(string), hasEnded func() bool) *zap.Logger {
	to = logqueue.Wrap(to)
	hook := fatalHook(onFatal)
	warnings := &warningFilter{loggedAt: map[string]time.Time{}}
	core := &zapToSlog{to: to, onFatal: onFatal, hasEnded: hasEnded, warnings: warnings}
	return zap.New(core, zap.WithFatalHook(hook), zap.WithPanicHook(hook))
}

// memberRemovedMessage is what etcd logs when it learns that it was removed from the cluster.
const memberRemovedMessage = "server error"

// fatalHook runs after an entry of level panic or fatal was written, on the goroutine that wrote
// it.
type fatalHook func(string)

func (d fatalHook) OnWrite(e *zapcore.CheckedEntry, fields []zapcore.Field) {
	d(appendErrorFields(e.Message, fields))
	runtime.Goexit()
}

func appendErrorFields(text string, fields []zapcore.Field) string {
	for _, f := range fields {
		if err, ok := f.Interface.(error); ok && f.Type == zapcore.ErrorType {
			text += ": " + err.Error()
		}
	}
	return text
}

// zapToSlog is a zap core that writes to slog.
type zapToSlog struct {
	to       *slog.Logger
	onFatal  func(string)
	hasEnded func() bool
	warnings *warningFilter
	fields   []zapcore.Field
}

// Enabled always lets warnings through, because Write must see memberRemovedMessage.
func (b *zapToSlog) Enabled(l zapcore.Level) bool {
	return l >= zapcore.WarnLevel || b.to.Enabled(context.Background(), slogLevel(l))
}

// slogLevel maps etcd's levels. Its info entries are only debug detail for the embedding program.
func slogLevel(l zapcore.Level) slog.Level {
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

func (b *zapToSlog) With(fields []zapcore.Field) zapcore.Core {
	with := *b
	with.fields = append(slices.Clone(b.fields), fields...)
	return &with
}

func (b *zapToSlog) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if b.Enabled(e.Level) {
		return to.AddCore(e, b)
	}
	return to
}

func (b *zapToSlog) Write(e zapcore.Entry, fields []zapcore.Field) error {
	if e.Message == memberRemovedMessage {
		b.onFatal(appendErrorFields("it is no longer a member of its cluster", fields) + "; " + rejoinHint)
	}
	level := slogLevel(e.Level)
	isWarnOrError := e.Level == zapcore.WarnLevel || e.Level == zapcore.ErrorLevel
	if b.hasEnded() || isWarnOrError && b.warnings.hides(e.Message, e.Time) {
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
	if event := eventOf(e.Message); event != "" {
		attrs = append(attrs, slog.String("event", event))
	}
	for _, k := range slices.Sorted(maps.Keys(enc.Fields)) {
		attrs = append(attrs, slog.Any(k, enc.Fields[k]))
	}
	b.to.LogAttrs(context.Background(), level, e.Message, attrs...)
	return nil
}

func (b *zapToSlog) Sync() error { return nil }

// eventOf names the messages of etcd that a busy machine or a restarted member causes.
func eventOf(message string) string {
	switch {
	case strings.Contains(message, "took too long"), message == "slow fdatasync":
		return "etcd-slow"
	case strings.Contains(message, "lost TCP streaming connection"):
		return "etcd-peer-lost"
	}
	return ""
}

// isRoutineWarning reports whether a warning from etcd is harmless unless it persists. Examples are
// a slow request, a restarted member, a quorum that is not there yet, and warnings about how etcd
// is embedded here.
func isRoutineWarning(message string) bool {
	return slices.ContainsFunc([]string{
		"took too long", "request stats", "slow fdatasync", "buffer is full",
		"streaming connection with remote peer", "peer became inactive", "prober detected unhealthy status",
		"failed to find remote peer", "failed to reach the peer URL", "failed to get version",
		"failed to unmarshal response",
		"read index", "ReadIndex", "quorum is not active",
		"Running http and grpc server on single port", "simple token is not cryptographically signed",
		"failed to update cluster version", "failed to publish local member", "failed to get downgrade enabled status",
		"failed to read body of response", "because current member isn't a leader",
		// logged for a newly created database
		"Failed to detect schema version", "failed to update storage version",
		// logged at each start while etcd's log still has a member that was replaced
		"skipped attributes update of removed member", "ignored streaming request; ID mismatch",
		"skipped removing already removed",
		// logged while two members join at once: the second asks again
		"Validation on configuration change failed",
		// logged until the members have been connected for five seconds: the sender asks again
		"rejecting member add request", "rejecting member remove request",
	}, func(part string) bool { return strings.Contains(message, part) })
}

// Warnings that anybody who reaches a port can cause. The first is how etcd's own begin.
const (
	rejectedMessage     = "rejected connection"
	evictedMessage      = "the embedded etcd has too many connections: closing one of the host with the most"
	acceptFailedMessage = "the embedded etcd cannot accept a connection; retrying"
)

// warningFilter keeps repeated warnings out of the log.
type warningFilter struct {
	mu       sync.Mutex
	known    map[string]*warningHistory // routine warnings, by message
	loggedAt map[string]time.Time       // those about connections
}

// hides records a warning, and reports whether it is one too many.
func (c *warningFilter) hides(message string, now time.Time) bool {
	if strings.HasPrefix(message, rejectedMessage) || message == evictedMessage || message == acceptFailedMessage {
		return !c.isFirstInMinute(message, now)
	}
	return isRoutineWarning(message) && !c.shouldLog(message, now)
}

func (c *warningFilter) isFirstInMinute(message string, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.loggedAt[message]) < time.Minute {
		return false
	}
	c.loggedAt[message] = now
	return true
}

type warningHistory struct{ firstSeen, lastSeen, lastLogged time.Time }

// shouldLog records a warning, and reports whether it persists and was not logged recently.
func (c *warningFilter) shouldLog(message string, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.known[message]
	if k == nil || now.Sub(k.lastSeen) > warnGracePeriod/2 { // etcd repeats a persistent warning within seconds
		k = &warningHistory{firstSeen: now}
		if c.known == nil {
			c.known = map[string]*warningHistory{}
		}
		c.known[message] = k
	}
	k.lastSeen = now
	if now.Sub(k.firstSeen) < warnGracePeriod || !k.lastLogged.IsZero() && now.Sub(k.lastLogged) < warnRepeatInterval {
		return false
	}
	k.lastLogged = now
	return true
}
