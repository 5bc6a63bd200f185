package observe

import (
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// statisticsFacts is the part of factsQuery that reads the cumulative statistics.
const statisticsFacts = `,
  'ArchiveFailed', (SELECT last_failed_wal FROM pg_stat_archiver
   WHERE last_failed_time > greatest(last_archived_time, pg_postmaster_start_time())),
  'BadPages', (SELECT sum(checksum_failures) FROM pg_stat_database)`

// statisticsPause is how long the statistics are left out after a query has timed out.
const statisticsPause = time.Minute

// statistics keeps the statistics collector of PostgreSQL 14 from hiding all other facts. A query
// waits up to 10 s for the collector to write its file, which a full, hung or overloaded disk
// prevents. Later versions have the statistics in shared memory.
type statistics struct {
	pausedUntil time.Time
	last        postgres.Health
}

func (s *statistics) isPaused() bool { return time.Now().Before(s.pausedUntil) }

// query returns factsQuery, without statisticsFacts during a pause.
func (s *statistics) query() string {
	if s.isPaused() {
		return factsQueryWithoutStatistics
	}
	return factsQuery
}

var factsQueryWithoutStatistics = strings.Replace(factsQuery, statisticsFacts, "", 1)

// noteFailure begins a pause if the collector may have caused err.
func (s *statistics) noteFailure(major int, err error) {
	timedOut := sqlresult.Code(err) == postgres.CodeQueryCanceled || wasGivenUp(err)
	if major < 15 && timedOut && !s.isPaused() {
		s.pausedUntil = time.Now().Add(statisticsPause)
	}
}

// complete adds the last known statistics to the result of a query that has left them out, so that
// their findings last through a pause. Before the first answer of a server, none are known.
func (s *statistics) complete(h *postgres.Health, query string) {
	if query == factsQueryWithoutStatistics {
		h.ArchiveFailed, h.BadPages = s.last.ArchiveFailed, s.last.BadPages
	}
	s.last = *h
}
