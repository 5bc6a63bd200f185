package state

import "github.com/tanist-ha/tanist/ha/nodeapi"

// The types that package nodeapi defines for embedders.
type (
	Command          = nodeapi.Command
	Restart          = nodeapi.Restart
	RestartIf        = nodeapi.RestartIf
	CancelRestart    = nodeapi.CancelRestart
	Reinitialize     = nodeapi.Reinitialize
	Look             = nodeapi.Look
	Refresh          = nodeapi.Refresh
	Await            = nodeapi.Await
	CheckStream      = nodeapi.CheckStream
	FetchWAL         = nodeapi.FetchWAL
	Failsafe         = nodeapi.Failsafe
	PeerAnswer       = nodeapi.PeerAnswer
	FailsafeAsk      = nodeapi.FailsafeAsk
	FailsafeAnswer   = nodeapi.FailsafeAnswer
	FenceOrder       = nodeapi.FenceOrder
	FenceLoss        = nodeapi.FenceLoss
	WatchdogOrder    = nodeapi.WatchdogOrder
	WatchdogState    = nodeapi.WatchdogState
	Authority        = nodeapi.Authority
	Budget           = nodeapi.Budget
	Self             = nodeapi.Self
	RuleID           = nodeapi.RuleID
	Duty             = nodeapi.Duty
	ScheduledRestart = nodeapi.ScheduledRestart
)
