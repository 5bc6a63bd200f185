package state

// MaxPublishDelay is how long a step of a change of leader may hold the member key back.
const MaxPublishDelay = 5 * RetryInterval
