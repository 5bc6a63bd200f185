package state

import "time"

// Retry is the pause between two attempts at an overdue renewal.
const Retry = 100 * time.Millisecond
