package rules

import "time"

// copyPause is the time between the first two restarts for the same copies; it doubles from then
// on.
const copyPause = 10 * time.Minute
