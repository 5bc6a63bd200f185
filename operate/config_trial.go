package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/doctor"
)

// loginTrial undoes a change of the access rules that locks a member out.
type loginTrial struct {
	*Cluster
	logins *doctor.LoginTrial
	old    dcs.Cluster
	next   []byte
	revert func(now []byte) ([]byte, error) // see configEdit
	report reporter
}

// beginLoginTrial returns nil if next has the same access rules as the cluster.
func (c *Cluster) beginLoginTrial(ctx context.Context, keys dcs.Cluster, next []byte, o configEdit) *loginTrial {
	logins := doctor.BeginLoginTrial(ctx, c.get, keys, next)
	if logins == nil {
		return nil
	}
	return &loginTrial{Cluster: c, logins: logins, old: o.based(keys), next: next, revert: o.revert, report: o.Progress}
}

// conclude undoes the change if it has broken a login, or if ctx ends before that is known.
func (t *loginTrial) conclude(ctx context.Context) error {
	after, broken := t.logins.Broken(ctx)
	if ctx.Err() == nil && len(broken) == 0 {
		t.reportLimits(ctx, after)
		return nil
	}
	err := t.undo(context.WithoutCancel(ctx))
	switch {
	case ctx.Err() != nil && err == nil:
		t.report.printf(Warning, "", "the change was undone, because its test was interrupted")
		return ctx.Err()
	case ctx.Err() != nil:
		t.report.printf(Warning, "", "the new access rules are untested, and could not be undone: %v", err)
		return ctx.Err()
	}
	causes := "\n  " + strings.Join(broken, "\n  ")
	const repair = "correct the rules with edit-config, which needs only the DCS"
	if err != nil {
		return withHint(fmt.Errorf("the new access rules do not work, and could not be undone (%w):%s", err, causes),
			repair)
	}
	if _, still := t.logins.Broken(ctx); len(still) > 0 {
		return withHint(fmt.Errorf("the change was undone, but these connections still fail:\n  %s",
			strings.Join(still, "\n  ")),
			"without postgresql.pg_hba a server keeps its last rules; "+repair)
	}
	return refuse(Unsafe, "the new access rules do not work, so the change was undone:%s", causes).
		hinted("PostgreSQL uses the first rule that matches; the members need their replication and rewind roles, " +
			"and the superuser a local rule")
}

var errConfigChangedMeanwhile = errors.New("somebody else has changed the dynamic configuration meanwhile")

// undo takes the change out of the stored configuration, and waits until the members use the
// result.
func (t *loginTrial) undo(ctx context.Context) error {
	return repeatOnConflict(func() error {
		now, err := t.load(ctx)
		if err != nil {
			return err
		}
		previous, err := t.withoutChange(now.Config)
		if err != nil {
			return err
		}
		if err := t.writeConfig(ctx, now.Config.Version, previous); err != nil {
			return err
		}
		t.awaitApplied(ctx, now, t.report)
		return nil
	})
}

func (t *loginTrial) withoutChange(now *dcs.Config) ([]byte, error) {
	switch {
	case now != nil && document.Same(now.Raw, t.next):
		return t.old.Config.Raw, nil
	case now != nil && t.revert != nil:
		return t.revert(now.Raw)
	}
	return nil, errConfigChangedMeanwhile
}

// reportLimits reports the members that the trial says nothing about, and what failed before it.
func (t *loginTrial) reportLimits(ctx context.Context, after []doctor.Reply) {
	for _, r := range after {
		if r.Problem != "" {
			t.report.printf(Warning, r.Member.Name, "the new access rules were not tested on %s: %s",
				r.Member.Name, r.Problem)
		}
	}
	for _, problem := range doctor.LoginProblems(after) {
		t.report.printf(Warning, "", "%s", problem)
	}
	for _, m := range t.old.AllMembers() {
		if t.old.Member(m.Name) == nil {
			t.report.printf(Warning, m.Name, "the new access rules were not tested on %s, which is absent", m.Name)
		}
	}
	now, err := t.load(ctx)
	if err != nil {
		return // tanistctl list shows these findings too
	}
	for _, m := range now.Members {
		if hasOwnRules(m) {
			t.report.printf(Warning, m.Name, "%s ignores these rules until you remove postgresql.pg_hba from its file",
				m.Name)
		}
	}
}

// awaitExtraNames returns when the servers present certificates with the names in next, if those
// have changed. It reports the members that do not.
func (c *Cluster) awaitExtraNames(ctx context.Context, keys dcs.Cluster, next []byte, report reporter) {
	names := overview.SettingsOf(&dcs.Config{Raw: next}).ExtraNames
	if len(names) == 0 || slices.Equal(names, overview.SettingsOf(keys.Config).ExtraNames) {
		return
	}
	for _, r := range doctor.Ask(ctx, c.get, keys.Members, doctor.Names) {
		problem := r.Problem
		for _, check := range r.Checks {
			if check.Outcome == doctor.Unknown {
				problem = check.Detail
			}
			for _, f := range check.Findings {
				report.printf(Warning, f.Member, "%v", f)
			}
		}
		if problem != "" && ctx.Err() == nil {
			report.printf(Warning, r.Member.Name, "the certificate of %s was not checked: %s", r.Member.Name, problem)
		}
	}
}
