package settings

import (
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/postgres"
)

// slotKeys are the old and new names of the key slots. The first one that names a slot is used.
var slotKeys = []string{"permanent_replication_slots", "permanent_slots", "slots"}

// readSlots reads which slots must exist, and which are left alone.
func (sr *settingsReader) readSlots(s *document.Section) {
	set := &sr.result.Slots
	for _, key := range slotKeys {
		before := len(s.Reader.Problems)
		list := optionalSection(s, key)
		sr.SetConsequence("no slot is dropped until it is corrected", s.Reader.Problems[before:])
		switch {
		case set.Permanent != nil || set.Ignore != nil: // an older key has already named slots
		case len(list.Values) > 0:
			sr.readPermanentSlots(set, list)
		case !isFalsy(s.Get(key)):
			// The value is invalid, so no slot may be dropped.
			set.Ignore = []SlotMatcher{{Type: PhysicalSlot}, {Type: LogicalSlot}}
		}
	}
	set.Ignore = append(set.Ignore, sr.readIgnoreSlots(s)...)
}

// isFalsy reports whether a value is false by Python's rules, as Patroni reads it.
func isFalsy(v any) bool {
	switch v := v.(type) {
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return v == nil || v == false || v == "" || v == int64(0) || v == 0.0
}

// optionalSection returns the section below key. Any falsy value counts as an empty section.
func optionalSection(s *document.Section, key string) *document.Section {
	if isFalsy(s.Get(key)) {
		return &document.Section{Reader: s.Reader, Path: s.At(key), Known: map[string]bool{}}
	}
	return s.Sub(key)
}

// readPermanentSlots reads the slots that the configuration names. A slot with an invalid entry is
// neither created nor dropped.
func (sr *settingsReader) readPermanentSlots(set *SlotSettings, list *document.Section) {
	for _, name := range document.SortedKeys(list.Values) {
		before := len(list.Reader.Problems)
		if !postgres.ValidSlotName(name) {
			list.Reader.Fail(list.At(name), "is not a valid replication slot name",
				"use lowercase letters, digits and _, at most 63")
			sr.SetConsequence("no slot is created", list.Reader.Problems[before:])
			continue
		}
		one := optionalSection(list, name)
		p := readPermanentSlot(one, name)
		sr.reportUnknownKeys(one, "type", "cluster_type", "database", "plugin")
		if len(list.Reader.Problems) == before {
			set.Permanent = append(set.Permanent, p)
		} else {
			set.Ignore = append(set.Ignore, SlotMatcher{Name: name})
			sr.SetConsequence("the slot is left alone: it is not created, advanced or dropped",
				list.Reader.Problems[before:])
		}
	}
}

// readPermanentSlot reads one slot. Without a type, it is logical if it has a database and a
// plugin.
func readPermanentSlot(s *document.Section, name string) PermanentSlot {
	p := PermanentSlot{
		NamedSlot: postgres.NamedSlot{Name: name, Database: s.Text("database", ""), Plugin: s.Text("plugin", "")},
	}
	inferred := []string{PhysicalSlot, LogicalSlot}
	if p.Database != "" && p.Plugin != "" {
		inferred = []string{LogicalSlot, PhysicalSlot}
	}
	switch kind := s.OneOf("type", inferred...); {
	case kind == PhysicalSlot:
		p.Database, p.Plugin = "", ""
		if s.Has("cluster_type") {
			p.ClusterType = s.OneOf("cluster_type", clusterTypePrimary, OfStandby)
		}
	case p.Database == "" || p.Plugin == "":
		s.Reader.Fail(s.Path, "must have a database and a plugin, as it is a logical slot", "")
	}
	return p
}

// reportUnknownKeys reports the keys of s that are not among known.
func (sr *settingsReader) reportUnknownKeys(s *document.Section, known ...string) {
	for _, k := range document.SortedKeys(s.Values) {
		if !slices.Contains(known, k) {
			sr.Notice("%s.%s does nothing: the known keys are %s",
				document.ShowPath(s.Path), k, strings.Join(known, ", "))
		}
	}
}

// readIgnoreSlots reads the slots that the agent never drops.
func (sr *settingsReader) readIgnoreSlots(s *document.Section) (ignore []SlotMatcher) {
	list, ok := s.Get("ignore_slots").([]any)
	if !ok && !isFalsy(s.Get("ignore_slots")) {
		s.FailKind("ignore_slots", "a list", "write one item per line, each after `- `")
	}
	for i, entry := range list {
		path := append(s.At("ignore_slots"), document.Item(i))
		values, ok := entry.(map[string]any)
		if !ok {
			s.Reader.Fail(path, "must be a mapping such as {name: my_slot}, and is "+document.KindOf(entry), "")
			continue
		}
		one := &document.Section{Reader: s.Reader, Path: path, Values: values, Known: map[string]bool{}}
		m := SlotMatcher{
			Name:     one.Text("name", ""),
			Type:     one.Text("type", ""),
			Database: one.Text("database", ""),
			Plugin:   one.Text("plugin", ""),
		}
		sr.reportUnknownKeys(one, "name", "type", "database", "plugin")
		if m != (SlotMatcher{}) {
			ignore = append(ignore, m)
		}
	}
	return ignore
}

// ignoreSlotsList converts s.Ignore to the form of the dynamic configuration.
func ignoreSlotsList(s SlotSettings) []any {
	list := []any{}
	for _, m := range s.Ignore {
		list = append(list,
			withoutEmpty(map[string]any{"name": m.Name, "type": m.Type, "database": m.Database, "plugin": m.Plugin}))
	}
	return list
}

// slotsSection converts s.Permanent to the form of the dynamic configuration.
func slotsSection(s SlotSettings) map[string]any {
	slots := map[string]any{}
	for _, p := range s.Permanent {
		slots[p.Name] = withoutEmpty(map[string]any{
			"database":     p.Database,
			"plugin":       p.Plugin,
			"cluster_type": p.ClusterType,
		})
	}
	return slots
}

func withoutEmpty(m map[string]any) map[string]any {
	for k, v := range m {
		if v == "" {
			delete(m, k)
		}
	}
	return m
}

// Values of a slot's type and cluster_type in the configuration.
const (
	PhysicalSlot       = "physical"
	LogicalSlot        = "logical"
	clusterTypePrimary = "primary"
	OfStandby          = "standby"
)
