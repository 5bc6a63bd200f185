package bridge

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// view is the keys of a state, as callers see them.
type view struct {
	prefix string
	keys   map[string]dcs.Entry
	// outside has the keys that do not come from the record. Their version is their object's.
	outside map[string]bool
}

func (v view) set(name string, from *api.Object, value []byte, session string) {
	key := v.prefix + name
	if delete(v.keys, key); value != nil {
		at := from.Version()
		v.keys[key] = dcs.Entry{Key: key, Value: value, Session: session, Version: at, Created: at}
		v.outside[key] = true
	}
}

// take reads a key from Patroni's object. The record's entry stays if it says the same.
func (v view) take(name string, l layout, from *api.Object) {
	if e, ok := v.keys[v.prefix+name]; !ok || !mirrors(l, from, e.Value) {
		v.set(name, from, l.decode(from.Annotations()), "")
	}
}

// view joins the record with Patroni's objects, and with pods, which may be nil.
func (b *Bridge) view(s state, pods map[string]*api.Object) view {
	v := view{b.prefix, maps.Clone(s.record.Keys), map[string]bool{}}
	v.set(keyConfig, s.config, configLayout.decode(s.config.Annotations()), "")
	v.set(keyFailover, s.failover, failoverLayout.decode(s.failover.Annotations()), "")
	isCurrent := b.isCurrent(s)
	if !isCurrent {
		v.take(keyStatus, statusLayout, s.gate)
		v.take(keyFailsafe, failsafeLayout, s.gate)
		v.take(keySync, syncLayout, s.sync)
		v.take(keyHistory, historyLayout, s.config)
	}
	// The annotation counts, also after an edit by hand, unless the record has a newer value.
	if _, has := s.config.Annotations()[keyInitialize]; !b.hasNewInitialize(s) || has && !isCurrent {
		v.take(keyInitialize, initializeLayout, s.config)
	}
	// Patroni has no sessions. Those that are made up here differ between its lock and its member,
	// so no agent takes that lock for one of its own earlier run (safety 1.6).
	if _, held := b.foreignLock(s); held {
		a := s.gate.Annotations()
		v.set(keyLeader, s.gate, []byte(a[lockLeader]), "lock-"+a[lockLeader]+"-"+a[lockAcquireTime])
	}
	for name, pod := range pods {
		// The key of the last agent stays, as nobody ends its session. It must not hide a new pod.
		if e, ok := b.key(s, keyMembers+name); runsPatroni(pod) && (!ok || isOfAnotherPod(e, pod)) {
			// With the record's uid, the member counts as registered in a new one (safety 2.7).
			session := fmt.Sprintf("pod-%.8s-%.8s", pod.UID(), s.record.UID)
			v.set(keyMembers+name, pod, []byte(pod.Annotations()[podStatus]), session)
		}
	}
	return v
}

// initializeStamp is our annotation on the configuration's object. It says which write of
// /initialize was mirrored last.
func (b *Bridge) initializeStamp(s state) string {
	e, _ := b.key(s, keyInitialize)
	return fmt.Sprint(s.record.UID, " ", e.Version)
}

// hasNewInitialize reports whether the record has a value of /initialize that was never mirrored.
func (b *Bridge) hasNewInitialize(s state) bool {
	_, ok := b.key(s, keyInitialize)
	return ok && s.config.Annotations()[ourAnnotation] != b.initializeStamp(s)
}

// runsPatroni reports whether the pod's status is that of another program.
func runsPatroni(pod *api.Object) bool {
	var data struct {
		Tanist string `json:"tanist"`
	}
	status := pod.Annotations()[podStatus]
	return status != "" && (json.Unmarshal([]byte(status), &data) != nil || data.Tanist == "")
}

// isOfAnotherPod reports whether a member key was written in a pod that pod has replaced.
func isOfAnotherPod(member dcs.Entry, pod *api.Object) bool {
	var data struct {
		Pod string `json:"tanist_pod"`
	}
	return json.Unmarshal(member.Value, &data) == nil && data.Pod != "" && data.Pod != pod.UID()
}

// saysPrimary reports whether the pod's status is that of a primary.
func saysPrimary(pod *api.Object) bool {
	var data struct {
		Role dcs.Role `json:"role"`
	}
	err := json.Unmarshal([]byte(pod.Annotations()[podStatus]), &data)
	return err == nil && (data.Role == dcs.RolePrimary || data.Role == "master")
}

// keys is the view, with versions that change only with the values. Patroni writes its leader
// object each loop, and a new version of /failsafe would mean that somebody has led. A version is
// that of an object which had the value, so equal versions always mean equal values.
func (b *Bridge) keys(s state, pods map[string]*api.Object) map[string]dcs.Entry {
	v := b.view(s, pods)
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.versions, func(key string, _ dcs.Entry) bool {
		return !v.outside[key] && (pods != nil || !strings.HasPrefix(key, b.prefix+keyMembers))
	})
	for key := range v.outside {
		if key == b.prefix+keyFailover {
			continue // the same request may be made again
		}
		e := v.keys[key]
		if old, ok := b.versions[key]; ok && old.Session == e.Session {
			if e.Created = old.Created; bytes.Equal(old.Value, e.Value) {
				e.Version = old.Version
			}
		}
		v.keys[key], b.versions[key] = e, e
	}
	return v.keys
}
