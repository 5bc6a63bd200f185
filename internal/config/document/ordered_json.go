package document

import (
	"encoding/json"
	"math"
	"slices"
)

// OrderedJSON writes a mapping of the tree as JSON, keys in the order of the file.
func (t *Tree) OrderedJSON(path []string, m map[string]any) []byte {
	o := &jsonObject{}
	for _, k := range t.Ordered(path, m) {
		if sub, ok := m[k].(map[string]any); ok {
			raw, err := readObject(t.OrderedJSON(append(slices.Clone(path), k), sub))
			if err == nil {
				o.set(k, raw)
			}
			continue
		}
		if raw, err := marshal(jsonSafe(m[k])); err == nil {
			o.set(k, json.RawMessage(raw))
		}
	}
	return o.append(nil)
}

// jsonSafe replaces infinity and NaN, which JSON cannot hold, by their text. It keeps the decimal
// point of 1.0, which matters if a parameter is text.
func jsonSafe(v any) any {
	switch v := v.(type) {
	case float64:
		if math.IsInf(v, 0) || math.IsNaN(v) {
			return Text(v)
		}
		return json.Number(Text(v))
	case []any:
		out := make([]any, len(v))
		for i, e := range v {
			out[i] = jsonSafe(e)
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for k, e := range v {
			out[k] = jsonSafe(e)
		}
		return out
	}
	return v
}
