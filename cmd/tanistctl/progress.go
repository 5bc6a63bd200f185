package main

import (
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// printProgress prints one report of an operation, in patronictl's forms.
func (a *app) printProgress(p operate.Progress) {
	switch p.Kind {
	case operate.Step:
		fmt.Fprintln(a.out, a.timestamp(), p.Message)
	case operate.Notice:
		fmt.Fprintln(a.out, "Notice:", p.Message)
	case operate.Warning:
		fmt.Fprintln(a.err, "Warning:", p.Message)
	case operate.Done:
		fmt.Fprintln(a.out, "Success:", p.Message)
	case operate.Skipped:
		fmt.Fprintln(a.out, p.Message)
	case operate.Failed:
		a.reportFailure(p.Message, p.Member, p.Err)
	}
}

// printUnstamped is printProgress for the commands whose steps have no time.
func (a *app) printUnstamped(p operate.Progress) {
	if p.Kind == operate.Step {
		fmt.Fprintln(a.out, p.Message)
		return
	}
	a.printProgress(p)
}

// printUnmarked is printProgress for the commands whose results do not begin with "Success".
func (a *app) printUnmarked(p operate.Progress) {
	if p.Kind == operate.Done {
		fmt.Fprintln(a.out, p.Message)
		return
	}
	a.printProgress(p)
}

// reportFailure prints why a request to a member failed, in patronictl's words.
func (a *app) reportFailure(action, member string, err error) {
	if refused, ok := errors.AsType[*restclient.Refusal](err); ok {
		fmt.Fprintf(a.out, "Failed: %s for member %s, status code=%d, (%s)\n",
			action, member, refused.Code, refused.Details())
		return
	}
	fmt.Fprintf(a.out, "Failed: %s for member %s: %v\n", action, member, err)
}

// reported replaces an error whose failures printProgress has shown.
func reported(err error) error {
	if e, ok := errors.AsType[*operate.MembersError](err); ok && e.Unwrap() == nil {
		return errReported
	}
	return err
}
