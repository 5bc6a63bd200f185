// Package wire builds the store and REST clients from a configuration. The agent and tanistctl
// share it, so that both reach the same store in the same way.
package wire
