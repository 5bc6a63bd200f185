package statuspage

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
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

var parameterKey = regexp.MustCompile(`^postgresql\.parameters\.([\w.]+)`)

// holds looks for names in the messages, which quote PostgreSQL and the TLS library. That only
// chooses the card that shows a finding.
func holds(c catalog.Condition, effect, cause finding.Finding) bool {
	switch c {
	case catalog.SameMember:
		return effect.Member == cause.Member
	case catalog.AboutCertificate:
		if effect.Cause == "" { // a release before 0.7.0
			return strings.Contains(effect.Message, "certificate")
		}
		return effect.Cause == catalog.CauseCertificate
	case catalog.NamesMember:
		return hasWord(effect.Message, cause.Member) || hasWord(effect.Message, postgres.SlotName(cause.Member))
	case catalog.NamesParameter:
		key := parameterKey.FindStringSubmatch(cause.Message)
		return key != nil && hasWord(effect.Message, key[1])
	}
	return true
}

func hasWord(text, word string) bool {
	isSeparator := func(r rune) bool { return strings.ContainsRune(` ,;:"()`, r) }
	return slices.Contains(strings.FieldsFunc(text, isSeparator), word)
}

// causeOf follows the links from f to a finding that follows from no other.
func causeOf(f finding.Finding, all []finding.Finding) finding.Finding {
	for _, l := range catalog.Of(f.Kind).Follows {
		for _, kind := range l.Causes {
			for _, cause := range all {
				if string(cause.Kind) == kind && holds(l.If, f, cause) {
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
