package state

// reserveTries is how many renewals may fail to reserve before the leader key is released.
const reserveTries = 3
