package rules

import (
	"bytes"
	"maps"
	"reflect"

	"github.com/tanist-ha/tanist/dcs"
)

// sameMember compares two member keys, with or without their positions. Each event asks it, so it
// goes through the fields by hand: reflect.DeepEqual would be a fifth of what an event costs. A
// test holds it to all fields.
func sameMember(a, b *dcs.MemberData, withoutPositions bool) bool {
	return (withoutPositions || samePositions(a, b)) && sameServer(a, b) && sameAgent(a, b)
}

func samePositions(a, b *dcs.MemberData) bool {
	return a.XLogLocation == b.XLogLocation && a.ReceiveLSN == b.ReceiveLSN && a.ReplayLSN == b.ReplayLSN
}

func sameServer(a, b *dcs.MemberData) bool {
	return a.ConnURL == b.ConnURL && a.State == b.State && a.Role == b.Role && a.Timeline == b.Timeline && a.ReplicationState == b.ReplicationState &&
		a.PendingRestart == b.PendingRestart && maps.Equal(a.PendingRestartReason, b.PendingRestartReason) &&
		reflect.DeepEqual(a.CheckpointAfterPromote, b.CheckpointAfterPromote) &&
		a.TanistOutdated == b.TanistOutdated && a.TanistPaused == b.TanistPaused && a.TanistLockedOut == b.TanistLockedOut &&
		a.TanistLeftOut == b.TanistLeftOut && a.TanistSlots == b.TanistSlots && a.TanistCopy == b.TanistCopy && a.TanistAils == b.TanistAils &&
		a.TanistStandbys == b.TanistStandbys &&
		a.TanistEarly == b.TanistEarly && a.TanistKept == b.TanistKept && a.TanistUnarchived == b.TanistUnarchived
}

func sameAgent(a, b *dcs.MemberData) bool {
	return a.APIURL == b.APIURL && a.ProxyURL == b.ProxyURL && a.Version == b.Version && a.Pause == b.Pause &&
		maps.EqualFunc(a.Tags, b.Tags, func(x, y any) bool { return reflect.DeepEqual(x, y) }) && bytes.Equal(a.ScheduledRestart, b.ScheduledRestart) &&
		a.TanistTimeline == b.TanistTimeline &&
		a.Tanist == b.Tanist && a.TanistFormat == b.TanistFormat && a.TanistTTL == b.TanistTTL && a.TanistWatchdog == b.TanistWatchdog &&
		a.TanistUnfenced == b.TanistUnfenced && a.TanistCause == b.TanistCause && a.TanistHeir == b.TanistHeir
}
