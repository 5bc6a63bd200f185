package statuspage

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/postgres"
)

// Card has the findings of one cause: those of one kind, and then what follows from them.
type Card struct {
	Kind     finding.Kind      `json:"kind"`
	Level    Level             `json:"level"` // that of its most urgent finding
	Since    time.Time         `json:"since,omitzero"`
	Causes   []finding.Finding `json:"causes"`
	Effects  []finding.Finding `json:"effects,omitempty"`
	Remedies []string          `json:"remedies,omitempty"`
}

// link says that a finding of the kind effect follows from one of causes, if holds.
type link struct {
	effect finding.Kind
	holds  func(effect, cause finding.Finding) bool
	causes []finding.Kind
}

// links have no cycle. The first that applies counts.
var links = []link{
	{finding.NotFollowing, ofSameMember, append([]finding.Kind{
		finding.LogGone, finding.ReplicationLoginFails, finding.RestoreFails, finding.RestoreHangs,
		finding.ArchiveForked, finding.FormerData, finding.DataUnusable, finding.CopyFailed,
	}, diskKinds...)},
	{finding.NoWrites, ofSameMember, append([]finding.Kind{
		finding.ServerHangs, finding.SessionsFail, finding.NoNewSessions, finding.ClosedAfterCrash,
		finding.DataUnusable,
	}, diskKinds...)},
	{finding.NoWrites, always, []finding.Kind{
		finding.StoreMajorityLost, finding.APIServerFails, finding.StoreRefusesWrites, finding.StoreReplaced,
		finding.LeaderNotMember, finding.MemberGone,
	}},
	{finding.CommitsBlocked, always, []finding.Kind{
		finding.ReplicationLoginFails, finding.LogGone, finding.StandbyStalled, finding.MemberGone,
	}},
	{finding.ReplicationLoginFails, isAboutCertificate, []finding.Kind{finding.CertificateExpired}},
	{finding.RewindLoginFails, isAboutCertificate, []finding.Kind{finding.CertificateExpired}},
	{finding.PeerAPIFails, isAboutCertificate, []finding.Kind{finding.CertificateExpired}},
	{finding.StoreAtRisk, namesMember, []finding.Kind{finding.MemberGone}},
	{finding.SlotKeepsWAL, namesMember, []finding.Kind{finding.MemberGone}},
	{finding.SlotNearLimit, namesMember, []finding.Kind{finding.MemberGone}},
	{finding.SlotLost, namesMember, []finding.Kind{finding.LogGone, finding.MemberGone}},
	{finding.SyncNotManaged, ofSameMember, []finding.Kind{finding.LockedOut, finding.ConnectionsFull}},
	{finding.LockedOut, ofSameMember, []finding.Kind{finding.ConnectionsFull}},
	{finding.ConfigNotApplied, namesParameter, []finding.Kind{finding.ConfigIgnored}},
}

func always(_, _ finding.Finding) bool { return true }

func ofSameMember(effect, cause finding.Finding) bool { return effect.Member == cause.Member }

func isAboutCertificate(effect, _ finding.Finding) bool {
	return strings.Contains(effect.Message, "certificate")
}

func namesMember(effect, cause finding.Finding) bool {
	return hasWord(effect.Message, cause.Member) || hasWord(effect.Message, postgres.SlotName(cause.Member))
}

var parameterKey = regexp.MustCompile(`^postgresql\.parameters\.([\w.]+)`)

func namesParameter(effect, cause finding.Finding) bool {
	key := parameterKey.FindStringSubmatch(cause.Message)
	return key != nil && hasWord(effect.Message, key[1])
}

func hasWord(text, word string) bool {
	isSeparator := func(r rune) bool { return strings.ContainsRune(` ,;:"()`, r) }
	return slices.Contains(strings.FieldsFunc(text, isSeparator), word)
}

// causeOf follows the links from f to a finding that follows from no other.
func causeOf(f finding.Finding, all []finding.Finding) finding.Finding {
	for _, l := range links {
		for _, kind := range l.causes {
			for _, cause := range all {
				if l.effect == f.Kind && cause.Kind == kind && l.holds(f, cause) {
					return causeOf(cause, all)
				}
			}
		}
	}
	return f
}

// cardsOf keeps the order of findings, which are sorted: a card is where its most urgent one was.
func cardsOf(findings []finding.Finding) []Card {
	cards := []Card{}
	for _, f := range findings {
		kind := causeOf(f, findings).Kind
		i := slices.IndexFunc(cards, func(c Card) bool { return c.Kind == kind })
		if i < 0 {
			i, cards = len(cards), append(cards, Card{Kind: kind, Level: Level(f.Severity)})
		}
		c := &cards[i]
		if f.Kind == kind {
			c.Causes = append(c.Causes, f)
		} else {
			c.Effects = append(c.Effects, f)
		}
		if c.Since.IsZero() || !f.Since.IsZero() && f.Since.Before(c.Since) {
			c.Since = f.Since
		}
	}
	for i := range cards {
		cards[i].Remedies = remediesOf(cards[i])
	}
	return cards
}

// remediesOf has those of the causes. A critical effect may have its own, quicker one.
func remediesOf(c Card) (all []string) {
	for _, f := range slices.Concat(c.Causes, c.Effects) {
		isOfUse := f.Kind == c.Kind || f.Severity == finding.Critical && f.Kind != finding.NoWrites
		if isOfUse && f.Remedy != "" && !slices.Contains(all, f.Remedy) {
			all = append(all, f.Remedy)
		}
	}
	return all
}
