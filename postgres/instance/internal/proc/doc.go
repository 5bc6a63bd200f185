// Package proc looks at processes of this machine through /proc, and holds on to one by a pidfd, so
// that no signal hits a later process of the same pid.
package proc
