package main

import (
	"testing"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/rest/restclient"
)

//evidence:wrong-setting
func TestNoRecoveryIsAdvisedWhileAnAgentHasTheStore(t *testing.T) {
	cutOff := agentReport{
		name:        "a",
		status:      restclient.Status{Tanist: "0.4.0", TanistNoStore: true},
		explanation: ha.Explanation{Findings: []finding.Finding{finding.New(finding.StoreMajorityLost, "a", "lost")}},
	}
	if found := (survey{cutOff, {name: "b", problem: "no answer"}}).findings(); len(found) != 1 {
		t.Errorf("alone: %v", found)
	}
	if found := (survey{cutOff, {name: "b", status: restclient.Status{Tanist: "0.4.0"}}}).findings(); len(found) != 0 {
		t.Errorf("beside a member with the store: %v", found)
	}
}
