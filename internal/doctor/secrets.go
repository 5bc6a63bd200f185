package doctor

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// checkSecrets finds secrets and passwords that let in more people than the operator thinks. Its
// findings would help a stranger, so only the guarded GET /doctor has them.
func (m *Member) checkSecrets(ctx context.Context, st *ha.Status) Check {
	check := Check{Name: Secrets, Member: st.Name}
	findings, err := m.findSampleAdmin(ctx, st)
	if m.CheckSecrets != nil {
		type result struct {
			findings []finding.Finding
			err      error
		}
		r, ok := unlessHung(ctx, &m.onDisk[readsSecrets], func() (r result) {
			r.findings, r.err = m.CheckSecrets(ctx)
			return r
		})
		if !ok {
			r.err = errors.New(diskSilent)
		}
		if findings = append(findings, r.findings...); r.err != nil {
			err = r.err
		}
	}
	if err != nil { // what is known still counts
		check = check.unknown("%v", err)
		check.Findings = findings
		return check
	}
	return check.judged("", findings...)
}

// samplePasswords are those that Patroni's sample files have given the role admin.
var samplePasswords = []string{"admin", "admin%"}

// findSampleAdmin looks on the leader only: all members have the same roles.
func (m *Member) findSampleAdmin(ctx context.Context, st *ha.Status) ([]finding.Finding, error) {
	if st.Cluster.LeaderName() != st.Name {
		return nil, nil
	}
	if st.Observed.SQL == nil {
		return nil, errServerSilent
	}
	if has, err := m.Server.HasPassword(ctx, "admin", samplePasswords); !has {
		return nil, err
	}
	return []finding.Finding{finding.New(finding.SamplePassword, "",
		"the role admin can log in with the password from Patroni's old sample files")}, nil
}

// missingSecretsCheck stands for the check that release 0.4.0 does not make. It matters only for a
// member that has a secret, or if another member has restapi.monitor.
func missingSecretsCheck(r Reply, replies []Reply) []Check {
	isDerived := func(c Certificate) bool { return authority.IsAuthorityName(c.Subject) }
	if r.Problem != "" || slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Name == Secrets }) ||
		!slices.ContainsFunc(r.Certificates, isDerived) && !slices.ContainsFunc(replies, hasMonitor) {
		return nil
	}
	return []Check{Check{Name: Secrets, Member: r.Member.Name}.unknown(
		"it runs tanist %s, which does not report tls.allow_plain, restapi.monitor or a weak secret",
		r.Member.Data.Tanist)}
}

func hasMonitor(r Reply) bool { return r.Clients != nil && r.Clients.HasMonitor }

// compareClients adds the settings that the member of r lacks, and that clients can use on another
// member. Those clients would fail only after a promotion.
func compareClients(check Check, r Reply, replies []Reply) Check {
	name, own := r.Member.Name, r.Clients.ExtraNames
	var findings []finding.Finding
	if i := slices.IndexFunc(replies, hasMonitor); i >= 0 && !hasMonitor(r) {
		findings = append(findings, withSeverity(finding.Warning, finding.Newf(finding.SecretDiffers, name,
			"%s lacks restapi.monitor, which %s has (hint: tanistctl monitor-user creates one for all members)",
			name, replies[i].Member.Name)))
	}
	// Members that each have a name that the other lacks may have been given their own on purpose.
	severity := finding.Info
	var lacks []string
	for _, o := range replies {
		if o.Clients == nil {
			continue
		}
		more := without(o.Clients.ExtraNames, own)
		if lacks = append(lacks, more...); len(more) > 0 && len(without(own, o.Clients.ExtraNames)) == 0 {
			severity = finding.Warning
		}
	}
	if slices.Sort(lacks); len(lacks) > 0 {
		findings = append(findings, withSeverity(severity, finding.Newf(finding.SecretDiffers, name,
			"%s lacks these tls.extra_names of other members: %s (hint: set the list for all members, with "+
				"tanistctl edit-config)", name, strings.Join(slices.Compact(lacks), ", "))))
	}
	if len(findings) > 0 && check.Outcome == Passed {
		check.Outcome = Failed
	}
	check.Findings = slices.Concat(check.Findings, findings)
	return check
}
