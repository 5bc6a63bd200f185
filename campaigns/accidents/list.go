//go:build linux

package accidents

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
)

// listDeadline is how long list may print nothing, beyond the time it takes on a healthy cluster.
const listDeadline = 3 * time.Second

// listing is the output of tanistctl list or patronictl list.
type listing string

var (
	// The first column may be the site.
	memberRow = regexp.MustCompile(`(?m)^(?:\| \S* +)??\| (\S+) +\| \S* +\| ([A-Za-z ]*?) +\| ([a-z ()]*?) +\|`)
	warning   = regexp.MustCompile(`(?m)^ *(Warning|Critical): .*`)
	critical  = regexp.MustCompile(`(?m)^ *Critical: .*`)
)

// members returns the running primaries and the streaming standbys that the table shows.
func (l listing) members() (primaries, standbys []string, synchronous bool) {
	for _, m := range memberRow.FindAllStringSubmatch(string(l), -1) {
		switch name, role, state := m[1], m[2], m[3]; {
		case role == "Leader" && state == "running":
			primaries = append(primaries, name)
		case role != "Leader" && state == "streaming":
			standbys = append(standbys, name)
			synchronous = synchronous || role == "Sync Standby" || role == "Quorum Standby"
		}
	}
	return primaries, standbys, synchronous
}

// without removes the findings of one kind.
func (l listing) without(kind finding.Kind) listing {
	return listing(critical.ReplaceAllStringFunc(string(l), func(line string) string {
		if kind != "" && strings.Contains(line, "["+string(kind)+",") {
			return ""
		}
		return line
	}))
}

// checkHealthy checks the output for a cluster in which that many standbys stream from primary.
func (l listing) checkHealthy(primary string, streaming int, strict bool) error {
	primaries, standbys, synchronous := l.members()
	switch {
	case !slices.Equal(primaries, []string{primary}) || len(standbys) != streaming:
		return fmt.Errorf("list is wrong: all standbys stream from %s, but it shows %v streaming from %v",
			primary, standbys, primaries)
	case strict && !synchronous:
		return errors.New("list shows no synchronous standby")
	case critical.MatchString(string(l)):
		return fmt.Errorf("list is wrong: the cluster is healthy, but it says %q", critical.FindString(string(l)))
	}
	return nil
}

// checkDuringAccident checks the output against the only server that has acknowledged commits while
// list ran, if there is one. If the cluster is damaged, list must not look as if all were well.
func (l listing) checkDuringAccident(writer string, damaged bool) error {
	primaries, standbys, _ := l.members()
	switch {
	case strings.TrimSpace(string(l)) == "":
		return errors.New("list is silent: it printed nothing in time")
	case writer != "" && len(primaries) > 0 && !slices.Equal(primaries, []string{writer}):
		return fmt.Errorf("list is wrong: %s accepts writes, but it shows %v as the primary", writer, primaries)
	case damaged && len(primaries) == 1 && len(standbys) == 2 && !warning.MatchString(string(l)):
		return errors.New("list is silent: it shows a healthy cluster and no warning")
	}
	return nil
}

func (s *scenario) checkHealthyList(ctx context.Context) error {
	out, err := s.ctl(ctx, s.writer(), "list")
	if err == nil {
		shown := listing(out).without(s.cell.remembered)
		err = shown.checkHealthy(s.writer().Name, len(s.Nodes)-1, s.cell.setup.has(strict))
	}
	if err != nil {
		s.logf("list: %v\n%s", err, out)
	}
	return err
}

// checkListDuringAccident runs list on a host that the accident has spared, if there is one.
func (s *scenario) checkListDuringAccident(ctx context.Context) {
	n := s.victim.Others()[0]
	if s.cell.target == allHosts && s.cell.accident.name == powerCut.name {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, listDeadline+s.listTime+s.job.Slack/2)
	defer cancel()
	before, began := s.writer(), s.ledger.Since()
	out, _ := s.ctl(ctx, n, "list") // an error message is an answer too
	s.logf("list on %s:\n%s", n.Name, out)
	writer := ""
	if s.writer() == before && s.ledger.Newest() > began {
		writer = before.Name
	}
	if err := listing(out).checkDuringAccident(writer, s.cell.visible); err != nil {
		s.fail("%v", err)
	}
}
