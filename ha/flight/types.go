package flight

import (
	"fmt"
	"reflect"

	"github.com/tanist-ha/tanist/ha"
)

// The types that an entry can hold behind an interface, by the name under which they are written. A
// test compares these lists with the source of the packages state and nodeapi.
var (
	events = typesByName[ha.Event](
		ha.Tick{}, ha.Hinted{}, ha.Exited{}, ha.Disturbed{}, ha.FenceLost{}, ha.ClockJumped{},
		ha.ShutdownAsked{}, ha.SettingsChanged{}, ha.Commanded{}, ha.CommandDropped{}, ha.Begun{},
		ha.FindingsChanged{}, ha.RoutersChanged{},
		ha.Loaded{}, ha.SessionKept{}, ha.Acquired{}, ha.Renewed{}, ha.Released{}, ha.Claimed{}, ha.Wrote{},
		ha.Observed{}, ha.TaskPhase{}, ha.TaskDone{}, ha.Configured{}, ha.SlotsEnsured{},
		ha.PeerAnswered{}, ha.FailsafeAnswered{}, ha.FenceArmed{}, ha.FenceDisarmed{},
		ha.WatchdogChecked{}, ha.WatchdogArmed{}, ha.WatchdogDisarmed{},
	)
	actions = typesByName[ha.Action](
		ha.LoadCluster{}, ha.KeepSession{}, ha.AcquireKey{}, ha.RenewKey{}, ha.ReleaseKey{}, ha.Publish{},
		ha.ClaimInitialize{}, ha.WriteInitialize{}, ha.DropInitialize{}, ha.GiveUpRequest{}, ha.ExpireKey{},
		ha.WriteConfig{}, ha.ClearFailover{}, ha.WriteHistory{}, ha.WriteSync{}, ha.WriteEvent{},
		ha.RunTask{}, ha.CancelTask{}, ha.KillServer{}, ha.Observe{}, ha.Configure{}, ha.EnsureSlots{},
		ha.PollPeer{}, ha.AwaitPeer{}, ha.PromptPeer{}, ha.AskFailsafe{}, ha.EndDrain{},
		ha.ArmFence{}, ha.DisarmFence{}, ha.CheckWatchdog{}, ha.ArmWatchdog{}, ha.DisarmWatchdog{},
		ha.EndHandover{}, ha.ForgetClaim{}, ha.SetSyncNames{}, ha.SetOrder{}, ha.ScheduleRestart{},
		ha.Reply{}, ha.Quit{}, ha.RunCheckpoint{}, ha.AbortUpgrade{}, ha.OfferWAL{},
	)
	commands = typesByName[ha.Command](
		ha.Look{}, ha.Refresh{}, ha.Await{}, ha.Failsafe{}, ha.Restart{}, ha.CancelRestart{}, ha.Reinitialize{},
		ha.CheckStream{}, ha.FetchWAL{},
	)

	unions = map[reflect.Type]map[string]reflect.Type{
		reflect.TypeFor[ha.Event]():   events,
		reflect.TypeFor[ha.Action]():  actions,
		reflect.TypeFor[ha.Command](): commands,
	}
)

func typesByName[T any](values ...T) map[string]reflect.Type {
	m := map[string]reflect.Type{}
	for _, v := range values {
		m[reflect.TypeOf(v).Name()] = reflect.TypeOf(v)
	}
	return m
}

// tagOf is the name under which a value of the interface type is written.
func tagOf(union reflect.Type, t reflect.Type) (string, error) {
	if unions[union][t.Name()] != t {
		return "", fmt.Errorf("%s is not a known %s", t, union.Name())
	}
	return t.Name(), nil
}
