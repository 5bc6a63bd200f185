package replica

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// progressLine matches a progress line of pg_basebackup or pg_rewind: "12345/67890 kB (18%), 0/1
// tablespace". The total is an estimate that may grow.
var progressLine = regexp.MustCompile(`(\d+)/(\d+) kB \(\d+%\)`)

// toolSteps are the lines after which pg_basebackup or pg_rewind work without giving figures.
var toolSteps = []struct{ line, text string }{
	{"waiting for checkpoint", "base backup: waiting for a checkpoint of the source"},
	{"servers diverged at", "pg_rewind searches the WAL for the last common checkpoint"},
	{"reading source file list", "pg_rewind lists the files of the source"},
	{"reading target file list", "pg_rewind lists the files here"},
	{"reading WAL in target", "pg_rewind reads the WAL since the last common checkpoint"},
}

// reportStep names what a task does from now on.
func reportStep(phase func(postgres.Phase), text string) {
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
}

// progressMeter turns the output of a copying program into progress phases.
type progressMeter struct {
	work  string // "base backup"
	phase func(postgres.Phase)

	samples    []progressSample // within rateWindow, oldest first
	nextReport time.Time        // when to report again
}

type progressSample struct {
	at   time.Time
	done int64
}

const (
	rateWindow     = 20 * time.Second // the rate is averaged over this time
	reportInterval = 5 * time.Second  // each report wakes the callers that wait for the task
)

// read takes a line that was written at now.
func (m *progressMeter) read(line string, now time.Time) {
	for _, step := range toolSteps {
		if strings.Contains(line, step.line) {
			reportStep(m.phase, step.text)
		}
	}
	match := progressLine.FindStringSubmatch(line)
	if match == nil {
		return
	}
	done, err1 := strconv.ParseInt(match[1], 10, 64)
	total, err2 := strconv.ParseInt(match[2], 10, 64)
	if err1 != nil || err2 != nil {
		return
	}
	p := postgres.Progress{Done: done << 10, Total: total << 10}
	m.samples = append(m.samples, progressSample{now, p.Done})
	for now.Sub(m.samples[0].at) > rateWindow && len(m.samples) > 2 {
		m.samples = m.samples[1:]
	}
	if first := m.samples[0]; now.Sub(first.at) >= time.Second/2 {
		p.Rate = int64(float64(p.Done-first.done) / now.Sub(first.at).Seconds())
	}
	if now.Before(m.nextReport) && done < total {
		return
	}
	m.nextReport = now.Add(reportInterval)
	if len(m.samples) == 1 {
		m.nextReport = now // the rate comes with the next line
	}
	m.phase(postgres.Phase{Name: postgres.PhaseProgress, Text: fmt.Sprintf("%s: %s", m.work, p), Progress: &p})
}
