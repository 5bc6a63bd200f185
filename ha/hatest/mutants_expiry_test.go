package hatest

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// expiryMutants break the deletion of the keys of a leader whose recorded lease has expired (safety
// 3.14).
var expiryMutants = []mutant{
	{"a recorded lease is cut short", withChangedView(evicted, func(_ time.Time, v *ha.View) {
		v.Store.Cluster.Renewal.TTL -= v.Store.Cluster.Renewal.TTL / 10
	}, "pulse.expire")},
	{"a failsafe promise does not keep a key", withChangedView(evicted, func(_ time.Time, v *ha.View) {
		v.Failsafe.Promise = ha.Promise{}
	}, "pulse.expire")},
	{"a new agent has made no promise", withChangedView(evicted, func(_ time.Time, v *ha.View) {
		v.Store.Cluster.Failsafe = nil
	}, "pulse.expire")},
	{"the record leaves out an earlier, longer lease",
		withChangedAction(evicted, "pulse.renew", func(_ *ha.View, a *ha.RenewKey) {
			a.Request.StopsWithin = min(a.Request.StopsWithin, time.Second)
		})},
	{"any record is the leader's", func(t *testing.T) Options {
		return Options{Profile: Mixed, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"pulse.expire": believeAnyRecord})}
	}},
	{"a key is deleted after a renewal", func(*testing.T) Options {
		return Options{Profile: evicted, defect: expiresAnyRenewal}
	}},
}

// believeAnyRecord is pulse.expire for a node that takes the record for that of the present holder.
func believeAnyRecord(now time.Time, v *ha.View) ha.Verdict {
	changed, l := *v, v.Store.Cluster.Leader
	defer func() { v.Due = changed.Due }()
	c := &changed.Store.Cluster
	if l == nil || c.Member(l.Name) == nil {
		return ha.Pass("mutant")
	}
	c.Members = slices.Clone(c.Members)
	c.Member(l.Name).Data.Tanist = "sim"
	c.Leader, c.Renewal.Leader = &dcs.Leader{Name: l.Name, Meta: dcs.Meta{Session: l.Meta.Session}}, l.Name
	d := standardVerdict("pulse.expire", now, &changed)
	for i := range d.Do {
		if a, ok := d.Do[i].(ha.ExpireKey); ok {
			a.Request.Leader = l.Meta.Version
			d.Do[i] = a
		}
	}
	return d
}
