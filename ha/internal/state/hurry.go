package state

// Hurry is how long a step of a change of leader may hold the member key back.
const Hurry = 5 * Retry
