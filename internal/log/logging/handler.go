package logging

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"github.com/tanist-ha/tanist/internal/log/printable"
)

// Options say how lines look and where they go.
type Options struct {
	Output io.Writer      // written to by one line at a time
	Level  *slog.LevelVar // the least important level that is written
	JSON   bool           // lines of JSON instead of text
	// Fields are the exact fields of a JSON line, besides attributes and StaticFields. If nil,
	// Format decides.
	Fields []Field
	// Format describes a line in Python's notation, and is DefaultFormat if empty. A JSON line has
	// its fields in addition to time, level and msg.
	Format string
	// DateFormat is the strftime format of %(asctime)s. Empty means Python's default, with
	// milliseconds.
	DateFormat string

	StaticFields map[string]string // added to each line of JSON
}

// New returns the logger.
func New(o Options) *slog.Logger {
	if o.Format == "" {
		o.Format = DefaultFormat
	}
	if o.JSON {
		return newJSON(o)
	}
	return slog.New(&handler{
		level: o.Level, parts: parseFormat(o.Format), layout: timeLayout(o.DateFormat), out: &lineWriter{w: o.Output},
	})
}

// lineWriter writes each line in one call, one at a time.
type lineWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lineWriter) write(b []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, err := l.w.Write(b)
	return err
}

// handler writes text lines. Attributes follow the message as key=value.
type handler struct {
	level  *slog.LevelVar
	parts  []formatPart
	layout string
	out    *lineWriter
	attrs  string // of the logger, ready to be appended
	group  string // prefix of keys, "a.b."
}

func (h *handler) Enabled(_ context.Context, l slog.Level) bool { return l >= h.level.Level() }

func (h *handler) Handle(_ context.Context, r slog.Record) error {
	var b strings.Builder
	b.Grow(200)
	message := oneLine(r.Message) + h.attrs + h.recordAttrs(r)
	for _, p := range h.parts {
		switch p.field {
		case "":
			b.WriteString(p.text)
		case "message":
			b.WriteString(message)
		default:
			b.WriteString(fieldValue(p.field, r, h.layout))
		}
	}
	b.WriteByte('\n')
	return h.out.write([]byte(b.String()))
}

func (h *handler) recordAttrs(r slog.Record) string {
	var b strings.Builder
	r.Attrs(func(a slog.Attr) bool {
		writeAttr(&b, h.group, a)
		return true
	})
	return b.String()
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	var b strings.Builder
	for _, a := range attrs {
		writeAttr(&b, h.group, a)
	}
	c := *h
	c.attrs += b.String()
	return &c
}

func (h *handler) WithGroup(name string) slog.Handler {
	c := *h
	if name != "" {
		c.group += name + "."
	}
	return &c
}

func writeAttr(b *strings.Builder, prefix string, a slog.Attr) {
	v := a.Value.Resolve()
	if a.Equal(slog.Attr{}) {
		return
	}
	if v.Kind() == slog.KindGroup {
		if a.Key != "" {
			prefix += a.Key + "."
		}
		for _, sub := range v.Group() {
			writeAttr(b, prefix, sub)
		}
		return
	}
	text := v.String()
	if v.Kind() == slog.KindAny {
		text = fmt.Sprint(v.Any())
	}
	isUnprintable := func(c rune) bool { return !unicode.IsPrint(c) }
	if text == "" || strings.ContainsAny(text, " \"=") || strings.ContainsFunc(text, isUnprintable) {
		text = strconv.Quote(text)
	}
	b.WriteString(" " + prefix + a.Key + "=" + text)
}

// oneLine removes line breaks and control characters from a message, so that no value can forge
// another entry or control a terminal.
func oneLine(s string) string {
	return printable.Line(lineEnds.Replace(s))
}

var lineEnds = strings.NewReplacer("\r\n", " ", "\n", " ", "\t", " ")
