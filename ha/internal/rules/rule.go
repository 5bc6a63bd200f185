package rules

import (
	"log/slog"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Reason is why a decision was made.
type Reason struct {
	Rule  state.RuleID
	Text  string
	Attrs []slog.Attr `json:"-"`
}
