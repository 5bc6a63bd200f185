//go:build linux

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// outcome is what a scenario leaves behind, as names and values: each field of each key in the
// store ("demo/sync.leader"), and the slots and the role of each server ("n1 slot feed").
type outcome map[string]string

// at returns a value, and "-" for none.
func (o outcome) at(name string) string { return cmp.Or(o[name], "-") }

// variableValues matches the values that differ between any two clusters, and gives a placeholder
// for each.
var variableValues = []struct {
	name *regexp.Regexp
	as   string
}{
	{regexp.MustCompile(`/status\.(optime|slots\..*)$|/history\.\d+\.1$`), "POSITION"},
	{regexp.MustCompile(`/members/.*\.(xlog_location|receive_lsn|replay_lsn)$`), "POSITION"},
	{regexp.MustCompile(`/history\.\d+\.3$`), "TIME"},
	{regexp.MustCompile(`/members/.*\.version$`), "VERSION"},
	{regexp.MustCompile(`/initialize$`), "SYSTEM"},
}

// observe reads the current outcome.
func (s *scriptCluster) observe() (outcome, error) {
	o := outcome{}
	if !s.frozen {
		if err := s.readKeys(o); err != nil {
			return nil, err
		}
	}
	for _, n := range s.Nodes {
		if n.Running() {
			if err := s.readServer(o, n); err != nil {
				return nil, fmt.Errorf("ask the server of %s: %w", n.Name, err)
			}
		} else if o[s.Scope+"/members/"+n.Name+".state"] != "" { // Patroni leaves it behind
			return nil, fmt.Errorf("the key of %s has yet to expire", n.Name)
		}
	}
	return o, nil
}

func (s *scriptCluster) readKeys(o outcome) error {
	ctx, cancel := s.ctx()
	defer cancel()
	keys, err := s.Etcd.Below(ctx, "/service")
	for _, kv := range keys {
		name := strings.TrimPrefix(kv.Key, "/service/")
		var value any
		decoder := json.NewDecoder(strings.NewReader(kv.Value))
		if decoder.UseNumber(); decoder.Decode(&value) != nil {
			value = kv.Value
		}
		s.add(o, name, value)
		if kv.Session != "" {
			o[name+" ends"] = "with a session"
		}
	}
	return err
}

// add flattens a JSON value into o. A list of plain values stays whole, except for a line of
// /history.
func (s *scriptCluster) add(o outcome, name string, value any) {
	if fields, ok := value.(map[string]any); ok && len(fields) > 0 {
		for field, v := range fields {
			s.add(o, name+"."+field, v)
		}
		return
	}
	if list, ok := value.([]any); ok && strings.Contains(name, "/history") {
		for i, v := range list {
			s.add(o, fmt.Sprint(name, ".", i), v)
		}
		return
	}
	if value == nil {
		value = "null"
	}
	o[name] = cmp.Or(s.withPlaceholders(fmt.Sprint(value)), `""`)
	for _, m := range variableValues {
		if m.name.MatchString(name) && o[name] != "0" && o[name] != `""` {
			o[name] = m.as
		}
	}
}

// withPlaceholders replaces the ports and the folder, which differ for each cluster, with names.
func (s *scriptCluster) withPlaceholders(text string) string {
	pairs := []string{s.Dir, "DIR"}
	for _, n := range s.Nodes {
		if text == fmt.Sprint(n.PGPort) {
			return n.Name + ".port"
		}
		pairs = append(pairs, n.PGAddress(), n.Name+".server", n.RESTAddress(), n.Name+".api")
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// readServer omits whether a logical slot is active, because a copy is active while it is advanced.
// The column failover exists from PostgreSQL 17 on.
func (s *scriptCluster) readServer(o outcome, n *testcluster.Node) error {
	ctx, cancel := s.ctx()
	defer cancel()
	rows, err := s.SQL(ctx, n, `
		select 'slot ' || slot_name, concat_ws(' ', slot_type, database, plugin,
			case when active and slot_type = 'physical' then 'active' end,
			case when not active and xmin is not null then 'with xmin' end,
			case when restart_lsn is null then 'without WAL' end)
		from pg_replication_slots where not temporary
		union all select 'failover slot ' || slot_name, 'true'
		from pg_replication_slots s where not temporary and to_jsonb(s)->>'failover' = 'true'
		union all select 'role', case when pg_is_in_recovery() then 'standby' else 'primary' end
		union all select 'waits for', current_setting('synchronous_standby_names') where not pg_is_in_recovery()`)
	for _, row := range rows {
		o[n.Name+" "+row[0]] = row[1]
	}
	return err
}

// differences lists what two outcomes disagree on, as lines "NAME: PATRONI | TANIST".
func (o outcome) differences(tanist outcome) (lines []string) {
	both := maps.Clone(o)
	maps.Copy(both, tanist)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if o.at(name) != tanist.at(name) {
			lines = append(lines, fmt.Sprintf("%s: %s | %s", name, o.at(name), tanist.at(name)))
		}
	}
	return lines
}
