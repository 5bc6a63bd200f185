package settings

import (
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/postgres"
)

// slotKeys are the names that the slots of the configuration have had; the first that names one
// counts.
var slotKeys = []string{"permanent_replication_slots", "permanent_slots", "slots"}

// slots reads which slots there shall be, and which are left alone.
func (b *settingsReader) slots(s *document.Section) SlotSettings {
	set := SlotSettings{TTL: inSeconds(s.Integer("member_slots_ttl", 1800, 0, document.Forever, "s"))}
	set.Budget = s.Sub("tanist").Integer("slots_budget", 0, 0, 1<<30, "MB") << 20
	for _, key := range slotKeys {
		before := len(s.Reader.Problems)
		list := optional(s, key)
		b.Instead("no slot is dropped until it is corrected", s.Reader.Problems[before:])
		switch {
		case set.Permanent != nil || set.Ignore != nil: // an older name has named some
		case len(list.Values) > 0:
			b.permanent(&set, list)
		case !empty(s.Get(key)):
			// it cannot be read: nothing is dropped for that
			set.Ignore = []SlotMatcher{{Type: PhysicalSlot}, {Type: LogicalSlot}}
		}
	}
	set.Ignore = append(set.Ignore, b.ignoreSlots(s)...)
	return set
}

// empty reports whether a value is false by Python's rules, as Patroni reads it.
func empty(v any) bool {
	switch v := v.(type) {
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return v == nil || v == false || v == "" || v == int64(0) || v == 0.0
}

// optional is the section below a key. Any empty value stands for one without keys.
func optional(s *document.Section, key string) *document.Section {
	if empty(s.Get(key)) {
		return &document.Section{Reader: s.Reader, Path: s.At(key), Known: map[string]bool{}}
	}
	return s.Sub(key)
}

// permanent reads the slots that the configuration names. One that cannot be read is neither made
// nor dropped.
func (b *settingsReader) permanent(set *SlotSettings, list *document.Section) {
	for _, name := range document.SortedKeys(list.Values) {
		before := len(list.Reader.Problems)
		if !postgres.ValidSlotName(name) {
			list.Reader.Fail(list.At(name), "is not a valid replication slot name", "use lowercase letters, digits and _, at most 63")
			b.Instead("no slot is created", list.Reader.Problems[before:])
			continue
		}
		one := optional(list, name)
		p := permanentSlot(one, name)
		b.others(one, "type", "cluster_type", "database", "plugin")
		if len(list.Reader.Problems) == before {
			set.Permanent = append(set.Permanent, p)
		} else {
			set.Ignore = append(set.Ignore, SlotMatcher{Name: name})
			b.Instead("the slot is left alone: it is not created, advanced or dropped", list.Reader.Problems[before:])
		}
	}
}

// permanentSlot reads one slot. Without a type it is a logical one if it has a database and a
// plugin.
func permanentSlot(s *document.Section, name string) PermanentSlot {
	p := PermanentSlot{NamedSlot: postgres.NamedSlot{Name: name, Database: s.Text("database", ""), Plugin: s.Text("plugin", "")}}
	inferred := []string{PhysicalSlot, LogicalSlot}
	if p.Database != "" && p.Plugin != "" {
		inferred = []string{LogicalSlot, PhysicalSlot}
	}
	switch kind := s.OneOf("type", inferred...); {
	case kind == PhysicalSlot:
		p.Database, p.Plugin = "", ""
		if s.Has("cluster_type") {
			p.ClusterType = s.OneOf("cluster_type", ofPrimary, OfStandby)
		}
	case p.Database == "" || p.Plugin == "":
		s.Reader.Fail(s.Path, "must have a database and a plugin, as it is a logical slot", "")
	}
	return p
}

// others tells of keys that say nothing of a slot.
func (b *settingsReader) others(s *document.Section, known ...string) {
	for _, k := range document.SortedKeys(s.Values) {
		if !slices.Contains(known, k) {
			b.Notice("%s.%s does nothing: the known keys are %s", document.ShowPath(s.Path), k, strings.Join(known, ", "))
		}
	}
}

// ignoreSlots reads the slots that are never dropped here.
func (b *settingsReader) ignoreSlots(s *document.Section) (ignore []SlotMatcher) {
	list, ok := s.Get("ignore_slots").([]any)
	if !ok && !empty(s.Get("ignore_slots")) {
		s.WrongKind("ignore_slots", "a list", "write one item per line, each after `- `")
	}
	for i, entry := range list {
		path := append(s.At("ignore_slots"), document.Item(i))
		values, ok := entry.(map[string]any)
		if !ok {
			s.Reader.Fail(path, "must be a mapping such as {name: my_slot}, and is "+document.KindOf(entry), "")
			continue
		}
		one := &document.Section{Reader: s.Reader, Path: path, Values: values, Known: map[string]bool{}}
		m := SlotMatcher{Name: one.Text("name", ""), Type: one.Text("type", ""), Database: one.Text("database", ""), Plugin: one.Text("plugin", "")}
		b.others(one, "name", "type", "database", "plugin")
		if m != (SlotMatcher{}) {
			ignore = append(ignore, m)
		}
	}
	return ignore
}

// ignoredSlots and namedSlots write settings as a dynamic configuration would have them.
func ignoredSlots(s SlotSettings) []any {
	list := []any{}
	for _, m := range s.Ignore {
		list = append(list, withoutEmpty(map[string]any{"name": m.Name, "type": m.Type, "database": m.Database, "plugin": m.Plugin}))
	}
	return list
}

func namedSlots(s SlotSettings) map[string]any {
	slots := map[string]any{}
	for _, p := range s.Permanent {
		slots[p.Name] = withoutEmpty(map[string]any{"database": p.Database, "plugin": p.Plugin, "cluster_type": p.ClusterType})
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

// SlotSettings say which replication slots there are, and for how long.
type SlotSettings struct {
	TTL       time.Duration   // member_slots_ttl: how long the slot of a member that is absent is kept; 0: not at all
	Permanent []PermanentSlot // slots, in the order of their names
	Ignore    []SlotMatcher   // ignore_slots: these are never dropped here
	// how many bytes of WAL slots may keep before list warns; 0: only the disk counts
	Budget int64 `json:",omitempty"`
}
