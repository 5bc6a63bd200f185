package state

import "time"

// RetryInterval is the pause between two attempts at an overdue renewal.
const RetryInterval = 100 * time.Millisecond
