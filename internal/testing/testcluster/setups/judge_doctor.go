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
func (s *Setup) awaitSoundDiagnosis(ctx context.Context) error {
	return s.Await(ctx, "doctor to find nothing", func(ctx context.Context) error {
		d, err := s.Turn.Leader.Diagnose(ctx)
		return errors.Join(err, s.Undeserved(d))
	})
}

// Diagnose runs doctor on the member's host.
func (m *Member) Diagnose(ctx context.Context) (d doctor.Diagnosis, err error) {
	ctx, cancel := m.Setup.WithTimeout(ctx)
	defer cancel()
	out, code, err := m.Run(ctx, m.Setup.Machine.Programs.Tanistctl(), "-c", m.ConfigFile, "doctor", "-f", "json")
	if err == nil && json.Unmarshal([]byte(out), &d) != nil {
		err = fmt.Errorf("exit status %d: %s", code, out)
	}
	return d, err
}

func (s *Setup) Undeserved(d doctor.Diagnosis) error {
	var errs []error
	for _, f := range d.Findings {
		if !slices.Contains(s.Exempt.diagnoses, f.Kind) && !s.Exempt.AllowsNotice(f.Kind, f.Message) {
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
func (s *Setup) allowBaseDiagnoses() {
	s.AllowDiagnosis(finding.WatchdogMissing) // a test must not reset the machine
	s.AllowDiagnosis(finding.DiskLow)         // the disk is the machine's
	s.AllowDiagnosis(finding.GuardMayBeLate)  // so are the limits
	s.AllowDiagnosis(finding.DirectoryKept)   // a former leader keeps the WAL that it has discarded
	s.AllowDiagnosis(finding.ArchiveOff)      // only some traits have an archive
	if s.Has("secret") {
		return
	}
	s.AllowDiagnosis(finding.StoreOpen) // the harness reads the embedded etcd without a certificate
	if !s.Has("tls") && !s.Has("tls-common-name") {
		s.AllowDiagnosis(finding.APIOpen) // only these traits and the secret protect the REST API
	}
}
