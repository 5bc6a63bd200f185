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

	"github.com/tanist-ha/tanist/internal/output/printable"
)

// Options say how lines look and where they go.
type Options struct {
	Output io.Writer      // written to by one line at a time
	Level  *slog.LevelVar // the least important level that is written
	JSON   bool           // lines of JSON instead of text
	// exactly these are in a line of JSON, before attributes and StaticFields; nil: see Format
	Fields []Field
	// of a line, in Python's notation; "" for DefaultFormat; JSON has its fields beside time, level
	// and msg
	Format     string
	DateFormat string // of %(asctime)s, in C's notation; "" for Python's default, with milliseconds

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
		level: o.Level, pieces: parseFormat(o.Format), layout: layoutOf(o.DateFormat), out: &lines{w: o.Output},
	})
}

// lines makes each line one write.
type lines struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lines) write(b []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, err := l.w.Write(b)
	return err
}

// handler writes text lines. Attributes follow the message as key=value.
type handler struct {
	level  *slog.LevelVar
	pieces []piece
	layout string
	out    *lines
	attrs  string // of the logger, ready to be appended
	group  string // prefix of keys, "a.b."
}

func (h *handler) Enabled(_ context.Context, l slog.Level) bool { return l >= h.level.Level() }

func (h *handler) Handle(_ context.Context, r slog.Record) error {
	var b strings.Builder
	b.Grow(200)
	message := oneLine(r.Message) + h.attrs + h.recordAttrs(r)
	for _, p := range h.pieces {
		switch p.field {
		case "":
			b.WriteString(p.text)
		case "message":
			b.WriteString(message)
		default:
			b.WriteString(fill(p.field, r, h.layout))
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
	if text == "" || strings.ContainsAny(text, " \"=") || strings.ContainsFunc(text, func(c rune) bool { return !unicode.IsPrint(c) }) {
		text = strconv.Quote(text)
	}
	b.WriteString(" " + prefix + a.Key + "=" + text)
}

// oneLine keeps a message on its line, so that no value can forge another entry, and from acting on
// a terminal.
func oneLine(s string) string {
	return printable.Line(lineEnds.Replace(s))
}

var lineEnds = strings.NewReplacer("\r\n", " ", "\n", " ", "\t", " ")
