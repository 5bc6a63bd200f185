package copying

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// progressLine matches a progress line of pg_basebackup or pg_rewind: "12345/67890 kB (18%), 0/1 tablespace". The total is an estimate that may grow.
var progressLine = regexp.MustCompile(`(\d+)/(\d+) kB \(\d+%\)`)

// progressMeter turns the output of a copying program into progress phases.
type meter struct {
	work  string // "base backup"
	phase func(postgres.Phase)

	past []reading // within rateWindow, oldest first
	next time.Time // when to report again
}

type reading struct {
	at   time.Time
	done int64
}

const (
	rateSpan   = 20 * time.Second // the rate is averaged over this time
	tellPeriod = 5 * time.Second  // each report wakes the callers that wait for the task
)

// read takes a line that was written at now.
func (m *meter) read(line string, now time.Time) {
	if strings.Contains(line, "waiting for checkpoint") {
		m.phase(postgres.Phase{Name: postgres.PhaseProgress, Text: m.work + ": waiting for a checkpoint of the source"})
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
	m.past = append(m.past, reading{now, p.Done})
	for now.Sub(m.past[0].at) > rateSpan && len(m.past) > 2 {
		m.past = m.past[1:]
	}
	if first := m.past[0]; now.Sub(first.at) >= time.Second/2 {
		p.Rate = int64(float64(p.Done-first.done) / now.Sub(first.at).Seconds())
	}
	if now.Before(m.next) && done < total {
		return
	}
	m.next = now.Add(tellPeriod)
	if len(m.past) == 1 {
		m.next = now // the rate comes with the next line
	}
	m.phase(postgres.Phase{Name: postgres.PhaseProgress, Text: fmt.Sprintf("%s: %s", m.work, p), Progress: &p})
}
