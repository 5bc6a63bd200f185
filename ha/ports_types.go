package ha

import "github.com/tanist-ha/tanist/ha/internal/state"

// FailsafeAsk is what a leader says of itself when it asks others to accept it: the body of POST
// /failsafe.
type FailsafeAsk = state.FailsafeAsk

// FailsafeAnswer is what one member said to that, or that it did not.
type FailsafeAnswer = state.FailsafeAnswer

// PeerAnswer is what one member said, or that it did not.
type PeerAnswer = state.PeerAnswer

// FenceLoss is the end of a fence.
type FenceLoss = state.FenceLoss

// FenceOrder is what a fence is told.
type FenceOrder = state.FenceOrder

// WatchdogOrder is what a watchdog is told.
type WatchdogOrder = state.WatchdogOrder

// WatchdogState is what a watchdog does.
type WatchdogState = state.WatchdogState
