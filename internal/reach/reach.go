// Package reach describes requests that timed out without an answer, in the same words for each
// store, and what an operator can check. Hints that differ between stores stay with them.
package reach

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

var (
	// ErrNoConnection means that no connection was established before the deadline.
	ErrNoConnection = errors.New("could not connect in time")
	// ErrNoResponse means that the request was sent, but no response came before the deadline.
	ErrNoResponse = errors.New("no answer in time")
)

// Unreachable is the hint for a failed connection attempt. A server that hangs may look like that
// as well.
const Unreachable = "is the host up and its address right, does a firewall drop what is sent to it, " +
	"or does the server hang?"

// NoConnection is the error for a wait for a connection that cause has ended. Only a deadline says
// anything about the server, so other causes are returned unchanged.
func NoConnection(cause error) error { return wrapDeadline(ErrNoConnection, cause) }

// NoAnswer is like NoConnection, for a wait for a response.
func NoAnswer(cause error) error { return wrapDeadline(ErrNoResponse, cause) }

func wrapDeadline(what, cause error) error {
	if !errors.Is(cause, context.DeadlineExceeded) {
		return cause
	}
	return fmt.Errorf("%w (%w)", what, cause)
}

// Hint says what an operator can check about a network error. It is empty for other errors.
func Hint(err error) string {
	switch {
	case isLookupError(err):
		return "the name cannot be resolved: does the name server answer?"
	case IsUnreachable(err):
		return Unreachable
	}
	return ""
}

// IsUnreachable reports whether err means that a host with a known address did not respond.
func IsUnreachable(err error) bool {
	if isLookupError(err) {
		return false
	}
	// gRPC passes on only the text of the operating system's errors.
	for _, text := range []string{"i/o timeout", "connection timed out", "no route to host", "network is unreachable"} {
		if strings.Contains(linuxText(err), text) {
			return true
		}
	}
	return errors.Is(err, ErrNoConnection)
}

// IsRefused reports whether err means that a host responded, and nothing listens on the port.
func IsRefused(err error) bool { return strings.Contains(linuxText(err), "connection refused") }

// linuxWords turns the socket errors of Windows (in English) and macOS into those of Linux.
var linuxWords = strings.NewReplacer(
	"target machine actively refused it", "connection refused",
	"did not properly respond after a period of time", "connection timed out",
	"unreachable host", "no route to host",
	"unreachable network", "network is unreachable",
	"operation timed out", "connection timed out",
)

func linuxText(err error) string { return linuxWords.Replace(err.Error()) }

func isLookupError(err error) bool { return strings.Contains(err.Error(), "lookup ") }

// Explanations of why another agent does not respond, worded to follow the member's name.
const (
	NoAgent    = "its machine answers, and no agent runs there"
	NoMachine  = "its machine does not answer: it is lost, or cut off"
	AgentHangs = "its agent takes the question and does not answer: it hangs, or its machine does"
)
