package hatest

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// identityMutants take an address for proof (safety 11.4).
var identityMutants = []mutant{
	{"whoever answers is the member", func(*testing.T) Options {
		return Options{Profile: lasting, Mutant: Mutant{Event: forgetWhoAnswers}}
	}},
}

func forgetWhoAnswers(_ time.Time, e ha.Event) ha.Event {
	answered, ok := e.(ha.PeerAnswered)
	if !ok {
		return e
	}
	answered.Answer.Scope, answered.Answer.SelfName, answered.Answer.SystemID = "", "", ""
	return answered
}
