package state

// StartTooSlow is why a start as primary is cancelled; it counts as a failed start, so that the key
// is handed over.
const StartTooSlow = "primary_start_timeout"
