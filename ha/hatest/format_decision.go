package hatest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// FormatDecision writes a decision for people: the rule and its sentence, a line for each action,
// and when the node decides again.
func FormatDecision(now time.Time, d ha.Decision) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n", d.Reason.Rule, d.Reason.Text)
	for _, a := range d.Do {
		fmt.Fprintf(&b, "  do %s\n", FormatAction(now, a))
	}
	if len(d.Do) == 0 {
		fmt.Fprintf(&b, "  next %s", formatRelative(now, d.Next))
		if !d.Until.IsZero() {
			fmt.Fprintf(&b, ", until %s", formatRelative(now, d.Until))
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// formatRelative formats t as seconds from now.
func formatRelative(now, t time.Time) string { return fmt.Sprintf("%+.2fs", t.Sub(now).Seconds()) }

// FormatAction formats an action with its relevant details.
func FormatAction(now time.Time, a ha.Action) string {
	switch a := a.(type) {
	case ha.RunTask:
		return formatTask(now, a)
	case ha.RunCheckpoint:
		return strings.TrimSuffix("checkpoint, and warm "+a.Warm, ", and warm ")
	case ha.CancelTask:
		return "cancel task: " + a.Cause
	case ha.GiveUpRequest:
		return "give up request: " + a.Cause
	case ha.KillServer:
		return "kill: " + a.Cause
	case ha.AskFailsafe:
		return strings.TrimSpace("ask failsafe " + strings.Join(slices.Sorted(maps.Keys(a.Members)), " "))
	case ha.Reply:
		return formatReply(now, a)
	case ha.ArmFence:
		return "arm fence until " + formatRelative(now, a.Order.Kill)
	case ha.ArmWatchdog:
		return formatWatchdog(now, a.Order)
	case ha.AwaitPeer:
		return fmt.Sprintf("%s at %s", a.Name(), a.LSN)
	case ha.EnsureSlots:
		return formatSlots(a)
	case ha.EndHandover:
		return strings.TrimSuffix("end hand-over: "+a.Why, ": ")
	case ha.SetSyncNames:
		return strings.TrimSpace("synchronous_standby_names: " + a.Value)
	case ha.SetOrder:
		if a.Order == nil {
			return "end the order"
		}
		return "take the order: " + string(a.Order.What)
	case ha.ScheduleRestart:
		if a.Restart == nil {
			return "forget the scheduled restart"
		}
		return "schedule a restart at " + formatRelative(now, a.Restart.At)
	case ha.Quit:
		return strings.TrimSuffix("quit: "+a.Problem, ": ")
	}
	return formatStoreAction(a)
}

func formatReply(now time.Time, a ha.Reply) string {
	switch {
	case a.Promise != nil:
		return "reply: accepted until " + formatRelative(now, a.Promise.Until)
	case a.Refused != "":
		return "reply: refused: " + a.Refused
	}
	return a.Name()
}

func formatStoreAction(a ha.Action) string {
	switch a := a.(type) {
	case ha.AcquireKey:
		s := fmt.Sprintf("acquire, reserving timeline %d", a.Request.Timeline)
		if a.Request.Takeover != nil {
			s = "acquire: take the key over from session " + a.Request.Takeover.Meta.Session
		}
		if e := a.Request.Expect; !e.IgnoreInitialize && e.InitializeCreated == 0 {
			s += ", if there is no /initialize"
		} else if !e.IgnoreInitialize {
			s += fmt.Sprintf(", if /initialize is the one of version %d", a.Request.Expect.InitializeCreated)
		}
		return s
	case ha.ReleaseKey:
		s := fmt.Sprintf("release, member %s %s", a.Request.Member.Role, a.Request.Member.State)
		if a.Request.Sync != nil {
			s += ", " + formatSync(a.Request.Sync)
		}
		return s
	case ha.ExpireKey:
		return "delete the keys of " + a.Request.Name
	case ha.Publish:
		return fmt.Sprintf("publish %s %s", a.Member.Role, a.Member.State)
	case ha.ClearFailover:
		return "clear failover: " + a.Why
	case ha.WriteInitialize:
		return "write initialize " + a.SystemID
	case ha.WriteEvent:
		return fmt.Sprintf("write event: %s after %s: %s", a.Event.Leader, a.Event.Former, a.Event.Cause)
	case ha.WriteSync:
		return formatSync(a.Sync)
	case ha.WriteHistory:
		s := "write history"
		for _, h := range a.History {
			s += fmt.Sprintf(" %d@%s", h.Timeline, postgres.LSN(h.LSN))
		}
		return s
	}
	return a.Name()
}

func formatSync(s *dcs.Sync) string {
	if s == nil || s.Leader == "" {
		return "delete /sync"
	}
	return fmt.Sprintf("write /sync: %s, %d of %s", s.Leader, s.Quorum, s.Standby)
}

func formatTask(now time.Time, a ha.RunTask) string {
	t := &a.Task
	s := "start task " + string(t.Kind)
	word := func(ok bool, format string, args ...any) {
		if ok {
			s += " " + fmt.Sprintf(format, args...)
		}
	}
	word(t.Stop != "", "%s", t.Stop)
	word(t.PrimaryLost, "primary-lost")
	word(a.Successor != "", "for %s", a.Successor)
	word(t.AsPrimary, "as primary")
	word(t.Closed, "closed")
	word(t.Timeline != 0, "to timeline %d", t.Timeline)
	if t.Upstream != nil {
		word(true, "with %s", t.Upstream.Name)
		word(t.Upstream.Slot != "", "slot %s", t.Upstream.Slot)
		word(t.Upstream.Application != "", "as %s", t.Upstream.Application)
	}
	word(len(t.Slots) > 0, "slots %s", strings.Join(t.Slots, " "))
	word(len(t.Copy) > 0, "copying slots %s", strings.Join(t.Copy, " "))
	if t.CopyFrom != nil {
		word(true, "from %s", t.CopyFrom.Name)
	}
	for _, m := range t.Methods {
		word(true, "by %s", m.Name)
	}
	if m := t.Replaced; m != nil {
		word(true, "as replaced")
		word(m.Forked, "and forked")
		word(m.Until.LSN != 0, "until %s", m.Until)
	}
	word(t.Rename, "keeping the old directory")
	word(t.Kind == postgres.TaskWipe && t.Lineage != nil, "keeping the log that the leader lacks")
	word(!t.By.IsZero(), "by %s", formatRelative(now, t.By))
	word(a.Why != "", "(%s)", a.Why)
	return s
}

func formatSlots(a ha.EnsureSlots) string {
	words := append([]string{"slots"}, a.Want...)
	add := func(what string, names ...string) {
		if len(names) > 0 {
			words = append(append(words, what), names...)
		}
	}
	var named, advance []string
	for _, n := range a.Named {
		named = append(named, n.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(a.Advance)) {
		advance = append(advance, name+" to "+a.Advance[name].String())
	}
	add("named", named...)
	add("adopt", a.Adopt...)
	add("drop", a.Drop...)
	add("free", a.Free...)
	add("advance", advance...)
	return strings.Join(words, " ")
}
