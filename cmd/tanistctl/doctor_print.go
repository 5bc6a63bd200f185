package main

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/operate"
)

// printDiagnosis writes the result for people. Nagios shows only the first line.
func printDiagnosis(out io.Writer, scope string, d operate.Diagnosis, now time.Time, all bool) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "%s: cluster %s: %s\n", d.Status, scope, summary(d))
	if len(d.Findings) > 0 {
		fmt.Fprintln(w)
		printDoctorFindings(w, d.Findings)
	}
	printUnknownChecks(w, d.Checks)
	printSiteLosses(w, d.Sites)
	printCertificates(w, d.Certificates, now, all)
	if v := d.Verified; v != nil {
		fmt.Fprintf(w, "\nLast verified restore: %s on %s, in %v\n", isotime.Seconds(v.At), v.Member,
			v.Took.Round(100*time.Millisecond))
	}
	if all {
		fmt.Fprintln(w, "\nChecks:")
		for _, c := range d.Checks {
			fmt.Fprintf(w, "  %s\t%s\t%s\n", cmp.Or(c.Member, "(cluster)"), checkName(c),
				strings.TrimSuffix(string(c.Outcome)+": "+c.Detail, ": "))
		}
	}
	return w.Flush()
}

func printSiteLosses(w io.Writer, sites []operate.SiteLoss) {
	quorum := map[operate.Outcome]string{
		operate.CheckPassed:  "the DCS keeps its quorum (%s)",
		operate.CheckFailed:  "the DCS LOSES its quorum (%s)",
		operate.CheckUnknown: "the DCS may lose its quorum: %s",
	}
	for _, l := range sites {
		commits := "no acknowledged commit is lost"
		if l.LosesCommits {
			commits = "acknowledged commits MAY BE LOST: " + l.Risk
		}
		fmt.Fprintf(w, "\nIf site %s is lost (%s):\n  %s\n  %s\n  %s\n", l.Site, strings.Join(l.Members, ", "),
			commits, fmt.Sprintf(quorum[l.DCS], l.DCSDetail), leaderAfter(l))
	}
}

func leaderAfter(l operate.SiteLoss) string {
	text := strings.Join(l.Leaders, " or ")
	switch {
	case text == "":
		return "there is NO PRIMARY until the site returns or an operator intervenes"
	case l.Failover:
		text += " takes over"
	default:
		text += " stays the leader"
	}
	if l.CommitsWait {
		text += ", but COMMITS WAIT, as no standby that is left can be synchronous"
	}
	return text
}

func summary(d operate.Diagnosis) string {
	var text string
	lacked := slices.IndexFunc(d.Checks, func(c operate.Check) bool { return c.Name == string(doctor.Credentials) })
	switch {
	case d.Status == operate.StatusCritical:
		text = d.Findings[0].Message
	case lacked >= 0:
		text = d.Checks[lacked].Detail
	case len(d.Candidates) == 0:
		text = "it is unknown whether a member could take over"
	case d.Status == operate.StatusOK:
		text = "a failover to " + strings.Join(d.Candidates, " or ") + " would work"
	default:
		text = strings.Join(d.Candidates, " or ") + " could take over"
	}
	counts := map[string]int{}
	for _, f := range d.Findings {
		counts[string(f.Severity)]++
	}
	for _, c := range d.Checks {
		counts[string(c.Outcome)]++
	}
	var parts []string
	for _, name := range []string{"critical", "warning", "info", "unknown", "passed"} {
		if counts[name] > 0 {
			parts = append(parts, fmt.Sprintf("%s: %d", name, counts[name]))
		}
	}
	return text + " (" + strings.Join(parts, ", ") + ")"
}

// printDoctorFindings puts findings with the same remedy together, and prints that once.
func printDoctorFindings(w io.Writer, all []finding.Finding) {
	for i, f := range all {
		same := func(o finding.Finding) bool {
			return o.Kind == f.Kind && o.Severity == f.Severity && o.Remedy == f.Remedy
		}
		if slices.ContainsFunc(all[:i], same) {
			continue
		}
		fmt.Fprintf(w, "%s: %s\n", f.Severity, f.Kind)
		for _, o := range all[i:] {
			if same(o) {
				fmt.Fprintf(w, "  %s\n", o.Message)
			}
		}
		if f.Remedy != "" {
			fmt.Fprintf(w, "  Remedy: %s\n", f.Remedy)
		}
	}
}

// printUnknownChecks has one line for the checks of a member that share a reason.
func printUnknownChecks(w io.Writer, checks []operate.Check) {
	isKnown := func(c operate.Check) bool { return c.Outcome != operate.CheckUnknown }
	unknown := slices.DeleteFunc(slices.Clone(checks), isKnown)
	if len(unknown) > 0 {
		fmt.Fprintln(w, "\nUnknown:")
	}
	for i, c := range unknown {
		same := func(o operate.Check) bool { return o.Member == c.Member && o.Detail == c.Detail }
		if slices.ContainsFunc(unknown[:i], same) {
			continue
		}
		var names []string
		for _, o := range unknown[i:] {
			if same(o) {
				names = append(names, o.Name)
			}
		}
		fmt.Fprintf(w, "  %s: %s: %s\n", cmp.Or(c.Member, "the cluster"), strings.Join(names, ", "), c.Detail)
	}
}

func checkName(c operate.Check) string {
	if c.Peer == "" {
		return c.Name
	}
	return c.Name + " to " + c.Peer
}

// printCertificates shows each file of a member once, or with all for each of its uses.
func printCertificates(w io.Writer, certs []operate.Certificate, now time.Time, all bool) {
	if len(certs) > 0 {
		fmt.Fprintln(w, "\nCertificates:")
	}
	for i, c := range certs {
		same := func(o operate.Certificate) bool {
			return o.Member == c.Member && o.File == c.File && o.NotAfter.Equal(c.NotAfter)
		}
		if !all && slices.ContainsFunc(certs[:i], same) {
			continue
		}
		fmt.Fprintf(w, "  %s\t%s\t%s\t%s\n", c.Member, c.Use, lifeLeft(c.NotAfter, now), c.File)
	}
}

// lifeLeft says how long a certificate is still valid.
func lifeLeft(notAfter, now time.Time) string {
	switch {
	case notAfter.UTC().Year() == 9999: // by RFC 5280, section 4.1.2.5
		return "does not expire"
	case now.After(notAfter):
		return "expired"
	}
	return fmt.Sprintf("%.0f days left", math.Floor(notAfter.Sub(now).Hours()/24))
}
