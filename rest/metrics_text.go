package rest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// metricsContentType is the content type of Prometheus' text format.
const metricsContentType = "text/plain; version=0.0.4; charset=utf-8"

// exposition collects metrics and writes them in Prometheus' text format. It takes a page of code
// and saves every program that embeds a node from linking Prometheus' client and protobuf.
type exposition map[string]*metricFamily // by the metric's name

// metricFamily is one metric with all its samples.
type metricFamily struct {
	help, kind string
	samples    []string
}

// add records a sample.
func (e exposition) add(kind, name, help string, value float64, labels map[string]string) {
	f := e[name]
	if f == nil {
		f = &metricFamily{help: help, kind: kind}
		e[name] = f
	}
	var b strings.Builder
	for i, label := range slices.Sorted(maps.Keys(labels)) {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, `%s="%s"`, label, labelEscapes.Replace(strings.ToValidUTF8(labels[label], "\ufffd")))
	}
	f.samples = append(f.samples, fmt.Sprintf("%s{%s} %s\n", name, &b, strconv.FormatFloat(value, 'g', -1, 64)))
}

var (
	labelEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)
	helpEscapes  = strings.NewReplacer(`\`, `\\`, "\n", `\n`)
)

// text is everything that was added, in the order of the names.
func (e exposition) text() []byte {
	var b bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(e)) {
		f := e[name]
		fmt.Fprintf(&b, "# HELP %s %s\n# TYPE %s %s\n", name, helpEscapes.Replace(f.help), name, f.kind)
		slices.Sort(f.samples)
		for _, s := range f.samples {
			b.WriteString(s)
		}
	}
	return b.Bytes()
}
