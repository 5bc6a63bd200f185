package state

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Each field of the local state belongs to one of these.
var (
	// The data directory's fields are reset when it is replaced.
	fieldsOfData = strings.Fields(`
		Local.Before Local.BeforeSent Local.Upstream Local.UpstreamSet Local.Crashed Local.Halted Local.Unswept
		Local.WasPrimary Local.Cloned Local.CloneFailures Local.StartFailures Local.StartProblem Local.Relapses
		Local.Astray Local.Demoted Local.Archived Local.Internal.StartFault Local.Internal.ClonePause
		Local.Internal.ConsumersAhead Local.Internal.HeldEnd Local.Internal.Refusals
		Rejoin.Lineage Rejoin.LocalAt Rejoin.Timeline Rejoin.Gone Rejoin.Recovered Rejoin.Restarts`)
	// The server's fields name a postmaster, or follow its next start or observation.
	fieldsOfServer = strings.Fields(`
		Local.Known Local.Obs Local.Sent Local.At Local.Stale Local.Disturbed Local.PromotionAsked Local.Dead
		Local.Closed Local.Started Local.LastAlive Local.NotStreaming Local.Stalled Local.Resumed Local.Elsewhere
		Local.Starved Local.Outdated Local.Silent Local.Incapable Local.Held Local.LowerBound Local.NoSignal
		Local.Internal.LastStarting Local.Internal.HeldForConsumers Local.Internal.Unsynced Local.Internal.Senders
		Local.Internal.AtSwitch Local.Internal.SlowRead Local.Internal.WasInProduction`)
	// The agent's fields are about its host, the archive, the leader and its own attempts.
	fieldsOfAgent = strings.Fields(`
		Local.Awaited Local.Prompted Local.StartFailed Local.ArchiveProblem Local.StoppedFor Local.Internal.StartTook
		Local.Internal.AdmittedAsLeader Local.Internal.DiskRepaired
		Rejoin.Leader Rejoin.Since Rejoin.At Rejoin.Answers Rejoin.Tries Rejoin.First Rejoin.Failed Rejoin.Problem
		Rejoin.Rewinds Rejoin.Rewound Rejoin.Bypass`)
)

// localFields returns the fields of the local state by their paths.
func localFields(v *View) map[string]reflect.Value {
	all := map[string]reflect.Value{}
	for path, part := range map[string]reflect.Value{
		"Local.":          reflect.ValueOf(&v.Local).Elem(),
		"Local.Internal.": reflect.ValueOf(&v.Local.Internal).Elem(),
		"Rejoin.":         reflect.ValueOf(&v.Rejoin).Elem(),
	} {
		for field, value := range part.Fields() {
			all[path+field.Name] = value
		}
	}
	delete(all, "Local.Internal")
	return all
}

// setNonZero gives a field some value other than zero.
func setNonZero(v reflect.Value) {
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1, 0)))
	case v.Kind() == reflect.Struct:
		setNonZero(v.Field(0))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.CanInt():
		v.SetInt(1)
	default:
		v.SetUint(1)
	}
}

func TestResetOfReplacedData(t *testing.T) {
	for _, task := range []postgres.Task{
		{Kind: postgres.TaskClone}, {Kind: postgres.TaskRewind}, {Kind: postgres.TaskSwitch},
		{Kind: postgres.TaskUpgrade, Upgrade: &postgres.UpgradeTask{Step: postgres.UpgradeSwitch}},
	} {
		v := &View{Task: &TaskView{Task: task}}
		v.Internal.Data.Replaced = "it was restored"
		fields := localFields(v)
		for _, field := range fields {
			setNonZero(field)
		}
		TaskDone{}.fold(time.Now(), v)

		for path, field := range fields {
			isOfData := slices.Contains(fieldsOfData, path)
			switch {
			case !isOfData && !slices.Contains(fieldsOfServer, path) && !slices.Contains(fieldsOfAgent, path):
				t.Fatalf("assign %s to the agent, the server or the data; forgetFormerData resets the data's", path)
			case task.Kind == postgres.TaskClone && path == "Local.Cloned":
			case task.Kind == postgres.TaskRewind && (path == "Rejoin.Rewinds" || path == "Rejoin.Problem"):
				// These are about failures in a row.
			case task.Kind != postgres.TaskClone && task.Kind != postgres.TaskRewind && !isOfData &&
				strings.HasPrefix(path, "Rejoin."): // the whole cluster has other data
			case field.IsZero() != isOfData:
				t.Errorf("after the task %s, %s is %v", task.Kind, path, field)
			}
		}
		if v.Internal.Data.Replaced == "" {
			t.Errorf("the task %s has erased the evidence that the data were replaced", task.Kind)
		}
	}
}
