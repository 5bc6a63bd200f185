package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/rest/restclient"
)

// A rolling restart fails in this way when the leader refuses to hand over.
func TestFailureNamesTheReasonForEachMember(t *testing.T) {
	var out strings.Builder
	no := &restclient.Refusal{Code: 412, Reason: "no good candidates", Members: map[string]string{"n2": "lags"}}
	(&app{out: &out}).reportFailure("restart", "n1", fmt.Errorf("switchover: %w", no))
	if want := "(no good candidates: n2 lags)"; !strings.Contains(out.String(), want) {
		t.Errorf("%q lacks %q", out.String(), want)
	}
}
