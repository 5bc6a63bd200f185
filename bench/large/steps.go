//go:build linux

package large

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// steps are the parts of a planned outage, by the servers' logs. Times are in seconds.
type steps struct {
	Signal    float64 `json:"signal_s"`    // from the event to the signal that stops the server
	Sessions  float64 `json:"sessions_s"`  // until the backends and any running checkpoint have ended
	Shutdown  float64 `json:"shutdown_s"`  // the last checkpoint
	Between   float64 `json:"between_s"`   // the agents' part: until the promotion begins
	Promotion float64 `json:"promotion_s"` // until the new primary takes writes
	Pages     int     `json:"shutdown_pages"`
}

// own is the time that PostgreSQL needed.
func (s steps) own() float64 { return s.Sessions + s.Shutdown + s.Promotion }

// endAt ends the promotion at the first commit, in seconds from the event. Open sessions can write
// before the postmaster logs that it is ready, as it first waits for the startup process to exit.
func (s *steps) endAt(commit float64) {
	s.Promotion = min(s.Promotion, commit-s.Signal-s.Sessions-s.Shutdown-s.Between)
}

// readLogs returns the lines of the nodes' logs, ordered by time.
func readLogs(nodes ...*testcluster.Node) (lines []string, err error) {
	for _, n := range nodes {
		for _, file := range []string{n.LogFile, n.DataDir + ".log"} {
			text, err := os.ReadFile(file)
			if err != nil && !errors.Is(err, fs.ErrNotExist) { // Patroni's server has no log of its own
				return nil, err
			}
			lines = slices.AppendSeq(lines, strings.Lines(string(text)))
		}
	}
	slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(stampOf(a), stampOf(b)) })
	return lines, nil
}

const stampLayout = "2006-01-02 15:04:05.000"

func stampOf(line string) string { return line[:min(len(line), len(stampLayout))] }

// parseSteps finds the first hand-over since the given time.
func parseSteps(lines []string, since time.Time) (s steps, err error) {
	// next returns the first line with the message after the one before.
	next := func(message string) (elapsed float64, rest string) {
		for i, line := range lines {
			at, notATime := time.ParseInLocation(stampLayout, stampOf(line), time.Local)
			if _, rest, found := strings.Cut(line, message); found && notATime == nil && !at.Before(since) {
				elapsed, since, lines = at.Sub(since).Seconds(), at, lines[i+1:]
				return elapsed, rest
			}
		}
		err = errors.Join(err, fmt.Errorf("the servers' logs lack %q", message))
		return 0, ""
	}
	s.Signal, _ = next("received fast shutdown request")
	s.Sessions, _ = next("checkpoint starting: shutdown")
	var pages string
	s.Shutdown, pages = next("checkpoint complete: wrote ")
	s.Between, _ = next("received promote request")
	s.Promotion, _ = next("database system is ready to accept connections")
	if err == nil {
		_, err = fmt.Sscan(pages, &s.Pages)
	}
	return s, err
}
