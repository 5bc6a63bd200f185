package state

import "time"

// foldArmWatchdogBegun records what an order may do to the device before it is acknowledged: a
// shorter timeout may apply from now on.
func foldArmWatchdogBegun(v *View, o WatchdogOrder) {
	w := &v.Watchdog
	if end := o.At.Add(o.Timeout); w.State.Running && end.Before(w.End) {
		w.End = end
	}
}

func (e WatchdogChecked) fold(now time.Time, v *View) {
	w := &v.Watchdog
	w.Checked, w.Lacks = now, ""
	if e.Fault != nil {
		w.Lacks = e.Fault.Text
	}
}

func (e WatchdogArmed) fold(now time.Time, v *View) {
	w := &v.Watchdog
	if left := &v.Internal.WatchdogLeftRunning; *left {
		hasFailed := e.Fault != nil && !e.State.Running
		if hasFailed && e.Order.Renewal.IsZero() {
			// Most likely it belongs to another process, such as systemd. This node does not need
			// the device now, so the failure must not keep it out of an election.
			*left = false
			return
		}
		*left = hasFailed && w.Failed.IsZero() // a leader's first order may just have been too late
	}
	w.State, w.Tried = e.State, e.Order.Timeout
	if e.Fault != nil {
		w.Failed, w.Problem = now, e.Fault.Text
		foldWatchdogRefused(w, e.Order)
		return
	}
	w.Order, w.End = e.Order, e.Order.At.Add(e.State.Timeout)
	if e.Order.Renewal.After(w.Used) {
		w.Used = e.Order.Renewal
	}
	w.Failed, w.Problem, w.Lacks, w.StopFailed = time.Time{}, "", "", time.Time{}
}

func (e WatchdogDisarmed) fold(now time.Time, v *View) {
	w := &v.Watchdog
	w.State = e.State
	if e.Fault != nil {
		w.StopFailed = now
		return
	}
	w.Order, w.End, w.StopFailed = WatchdogOrder{}, time.Time{}, time.Time{}
}

// foldWatchdogRefused records the state of the device after a refused order: unchanged, started
// although it should not be, or stopped.
func foldWatchdogRefused(w *WatchdogView, o WatchdogOrder) {
	switch {
	case !w.State.Running:
		w.Order, w.End = WatchdogOrder{}, time.Time{}
	case w.End.IsZero():
		timeout := w.State.Timeout
		if timeout == 0 {
			timeout = o.Timeout
		}
		w.End = o.At.Add(timeout)
	}
}
