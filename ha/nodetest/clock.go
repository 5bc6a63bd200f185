package nodetest

import "time"

// Clock is an [ha.Clock] that uses package time. Inside a bubble of package testing/synctest, that
// is the bubble's fake time. It is not safe for production, where a clock must count the time that
// the machine was suspended: use package bootclock there.
type Clock struct{}

// Now implements [ha.Clock].
func (Clock) Now() time.Time { return time.Now() }

// At implements [ha.Clock].
func (Clock) At(t time.Time) (fired <-chan struct{}, stop func()) {
	c := make(chan struct{}, 1)
	timer := time.AfterFunc(time.Until(t), func() { c <- struct{}{} })
	return c, func() { timer.Stop() }
}
