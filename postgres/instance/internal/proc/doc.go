// Package proc inspects local processes through /proc, and refers to them by pidfd, so that no
// signal hits a later process with the same pid.
package proc
