//go:build linux

package setups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/doctor"
)

// awaitSoundDiagnosis demands that doctor makes all of its checks, and finds only what the traits
// deserve.
func (s *setup) awaitSoundDiagnosis(ctx context.Context) error {
	return s.await(ctx, "doctor to find nothing", func(ctx context.Context) error {
		d, err := s.turn.leader.diagnose(ctx)
		return errors.Join(err, s.undeserved(d))
	})
}

// diagnose runs doctor on the member's host.
func (m *member) diagnose(ctx context.Context) (d doctor.Diagnosis, err error) {
	ctx, cancel := m.s.withTimeout(ctx)
	defer cancel()
	out, code, err := m.Run(ctx, m.s.machine.Programs.Tanistctl(), "-c", m.ConfigFile, "doctor", "-f", "json")
	if err == nil && json.Unmarshal([]byte(out), &d) != nil {
		err = fmt.Errorf("exit status %d: %s", code, out)
	}
	return d, err
}

func (s *setup) undeserved(d doctor.Diagnosis) error {
	var errs []error
	for _, f := range d.Findings {
		if !slices.Contains(s.exempt.diagnoses, f.Kind) && !s.exempt.allowsNotice(f.Kind, f.Message) {
			errs = append(errs, fmt.Errorf("%s: %s", f.Kind, f))
		}
	}
	for _, c := range d.Checks {
		if c.Outcome == doctor.Unknown {
			errs = append(errs, fmt.Errorf("the check %s of %s is unknown: %s", c.Name, c.Member, c.Detail))
		}
	}
	return errors.Join(errs...)
}

// allowBaseDiagnoses exempts what every set-up deserves.
func (s *setup) allowBaseDiagnoses() {
	s.allowDiagnosis(finding.WatchdogMissing) // a test must not reset the machine
	s.allowDiagnosis(finding.DiskLow)         // the disk is the machine's
	s.allowDiagnosis(finding.GuardMayBeLate)  // so are the limits
	s.allowDiagnosis(finding.DirectoryKept)   // a former leader keeps the WAL that it has discarded
	s.allowDiagnosis(finding.ArchiveOff)      // only some traits have an archive
	if s.has("secret") {
		return
	}
	s.allowDiagnosis(finding.StoreOpen) // the harness reads the embedded etcd without a certificate
	if !s.has("tls") && !s.has("tls-common-name") {
		s.allowDiagnosis(finding.APIOpen) // only these traits and the secret protect the REST API
	}
}
