package bridge

import (
	"encoding/json"
	"strconv"

	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// The keys that Patroni keeps in its objects, below the cluster's folder.
const (
	keyLeader     = "leader"
	keyInitialize = "initialize"
	keyConfig     = "config"
	keyFailover   = "failover"
	keyHistory    = "history"
	keySync       = "sync"
	keyStatus     = "status"
	keyFailsafe   = "failsafe"
	keyMembers    = "members/"
)

// layout says how the value of a key is spread over annotations. A nil value is an absent key.
type layout interface {
	encode(value []byte) api.Changes
	decode(annotations map[string]string) []byte
}

var (
	configLayout     layout = whole(keyConfig)
	historyLayout    layout = whole(keyHistory)
	initializeLayout layout = whole(keyInitialize)
	failsafeLayout   layout = whole(keyFailsafe)
	statusLayout     layout = fields{{"optime", false}, {"slots", false}, {"retain_slots", false}}
	syncLayout       layout = fields{{"leader", true}, {"quorum", false}, {"sync_standby", true}}
	failoverLayout   layout = failover{fields{{"leader", true}, {"member", true}, {"scheduled_at", true}}}
)

// whole is one annotation that has the value as it is.
type whole string

func (w whole) encode(value []byte) api.Changes {
	if value == nil {
		return api.Changes{string(w): nil}
	}
	return api.Changes{string(w): new(string(value))}
}

func (w whole) decode(annotations map[string]string) []byte {
	if text, ok := annotations[string(w)]; ok {
		return []byte(text)
	}
	return nil
}

// fields is an annotation for each field of a JSON object. It has JSON, unless the field is a text.
type fields []struct {
	name   string
	isText bool
}

func (fs fields) encode(value []byte) api.Changes {
	var object map[string]json.RawMessage
	_ = json.Unmarshal(value, &object) // members treat any other value as empty
	changes := api.Changes{}
	for _, f := range fs {
		text := string(object[f.name])
		if text == "null" {
			text = ""
		}
		_ = json.Unmarshal(object[f.name], &text) // removes the quotes, if it is a string
		changes.Set(f.name, text)
	}
	return changes
}

func (fs fields) decode(annotations map[string]string) []byte {
	object := map[string]json.RawMessage{}
	for _, f := range fs {
		switch text := annotations[f.name]; {
		case text == "":
		case !f.isText && json.Valid([]byte(text)):
			object[f.name] = json.RawMessage(text)
		default: // where JSON was due, package dcs reports the field
			object[f.name], _ = json.Marshal(text)
		}
	}
	if len(object) == 0 {
		return nil
	}
	value, _ := json.Marshal(object) // its parts are valid
	return value
}

// failover adds our own fields to Patroni's. Patroni leaves an annotation that it does not know
// when it writes the next request, so each one names the request that it belongs to.
type failover struct{ fields }

const (
	allowSlotLoss = "tanist_allow_slot_loss"
	assumeStopped = "tanist_assume_stopped" // its annotation has the whole request
)

func (f failover) encode(value []byte) api.Changes {
	changes := f.fields.encode(value)
	request := f.fields.decode(changes.Values())
	if changes[allowSlotLoss] = nil; (fields{{allowSlotLoss, false}}).encode(value).Values()[allowSlotLoss] == "true" {
		changes.Set(allowSlotLoss, string(request))
	}
	if changes[assumeStopped] = nil; (fields{{assumeStopped, true}}).encode(value).Values()[assumeStopped] != "" {
		changes.Set(assumeStopped, string(value))
	}
	return changes
}

func (f failover) decode(annotations map[string]string) []byte {
	request := f.fields.decode(annotations)
	if own := []byte(annotations[assumeStopped]); request != nil &&
		sameValue(f.fields.decode(f.fields.encode(own).Values()), request) {
		return own
	}
	if request == nil || annotations[allowSlotLoss] != string(request) {
		return request
	}
	return append([]byte("{"+strconv.Quote(allowSlotLoss)+":true,"), request[1:]...)
}

// mirrors reports whether o has the annotations for value.
func mirrors(l layout, o *api.Object, value []byte) bool {
	return sameValue(l.decode(l.encode(value).Values()), l.decode(o.Annotations()))
}

// sameValue tells an absent key from an empty one.
func sameValue(x, y []byte) bool { return (x == nil) == (y == nil) && string(x) == string(y) }
