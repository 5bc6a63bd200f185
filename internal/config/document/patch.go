package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Patch merges patch into old, two JSON objects, by the rules of Patroni's PATCH /config. Null
// removes a key, and an object is merged into an object. Any other value replaces the old one if
// its text form differs, so "1" does not replace 1.
//
// Unknown keys stay, and the keys of old keep their order, because tools compare hashes of this
// document. New keys come last. A parameter of PostgreSQL matches in any case, and keeps its
// spelling. The result is compact, or old itself if nothing changed. An empty old counts as {}.
func Patch(old, patch []byte) (result []byte, changed bool, err error) {
	o := &jsonObject{}
	if len(bytes.TrimSpace(old)) > 0 {
		if o, err = readObject(old); err != nil {
			return nil, false, fmt.Errorf("read the configuration to change: %w", err)
		}
	}
	p, err := readObject(patch)
	if err != nil {
		return nil, false, fmt.Errorf("read the change: %w", err)
	}
	if !(mergeRules{ignoreParameterCase: true}).merge(o, p, nil) {
		return old, false, nil
	}
	return o.append(nil), true, nil
}

// Same reports whether two JSON documents are equal as Patroni compares configurations: the same
// keys in any order, and values with the same text form. Anything but a JSON object equals nothing.
func Same(a, b []byte) bool {
	am, aerr := DecodeObject(a)
	bm, berr := DecodeObject(b)
	return aerr == nil && berr == nil && SameValue(am, bm)
}

// ErrNotObject means that the input is not exactly one JSON object.
var ErrNotObject = errors.New("not a JSON object")

// DecodeObject reads a JSON object into the values of a tree. Numbers without fraction and exponent
// that fit become int64.
func DecodeObject(raw []byte) (map[string]any, error) {
	if err := checkJSON(raw); err != nil {
		return nil, err
	}
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.UseNumber()
	var v any
	if err := dec.Decode(&v); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotObject, err)
	}
	m, ok := v.(map[string]any)
	if !ok {
		return nil, ErrNotObject
	}
	if err := refuseZeroBytes(m); err != nil {
		return nil, err
	}
	return convertNumbers(m).(map[string]any), nil
}

// ClusterTree parses the dynamic configuration as the store holds it.
func ClusterTree(raw []byte) (*Tree, error) {
	values, err := DecodeObject(raw)
	if err != nil {
		return nil, err
	}
	return &Tree{Values: values, Source: SourceDynamic}, nil
}

// refuseZeroBytes keeps the delimiter of paths out of keys.
func refuseZeroBytes(v any) error {
	switch v := v.(type) {
	case map[string]any:
		for k, e := range v {
			if strings.Contains(k, Separator) {
				return fmt.Errorf("the key %q contains a zero byte", k)
			}
			if err := refuseZeroBytes(e); err != nil {
				return err
			}
		}
	case []any:
		for _, e := range v {
			if err := refuseZeroBytes(e); err != nil {
				return err
			}
		}
	}
	return nil
}

func convertNumbers(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for k, e := range v {
			v[k] = convertNumbers(e)
		}
	case []any:
		for i, e := range v {
			v[i] = convertNumbers(e)
		}
	case json.Number:
		if i, err := strconv.ParseInt(v.String(), 10, 64); err == nil {
			return i
		}
		if f, err := v.Float64(); err == nil && strings.ContainsAny(v.String(), ".eE") {
			return f
		}
		return v.String()
	}
	return v
}

// jsonObject is a JSON object that keeps the order of its keys and the spelling of unchanged
// values.
type jsonObject struct {
	keys   []string
	values map[string]any // nil for null, *jsonObject, or else a compact json.RawMessage
}

func readObject(raw []byte) (*jsonObject, error) {
	if err := checkJSON(raw); err != nil {
		return nil, err
	}
	return parseObject(raw)
}

// MaxJSONDepth is the maximum nesting depth of objects and lists. Configurations have four or five
// levels, and each level costs another pass over its content.
const MaxJSONDepth = 64

// checkJSON refuses input that is not JSON or is nested too deeply.
func checkJSON(raw []byte) error {
	if nestingDepth(raw) > MaxJSONDepth {
		return fmt.Errorf("nested deeper than %d levels", MaxJSONDepth)
	}
	if !json.Valid(raw) {
		return fmt.Errorf("%w: %w", ErrNotObject, json.Unmarshal(raw, new(any)))
	}
	return nil
}

// nestingDepth returns the deepest nesting of brackets outside of strings.
func nestingDepth(raw []byte) (deepest int) {
	depth, text := 0, false
	for i := 0; i < len(raw); i++ {
		switch c := raw[i]; {
		case text && c == '\\':
			i++
		case c == '"':
			text = !text
		case text:
		case c == '{' || c == '[':
			depth++
			deepest = max(deepest, depth)
		case c == '}' || c == ']':
			depth--
		}
	}
	return deepest
}

// parseObject parses an object that has passed checkJSON.
func parseObject(raw []byte) (*jsonObject, error) {
	dec := json.NewDecoder(bytes.NewReader(raw))
	if t, err := dec.Token(); err != nil || t != json.Delim('{') {
		return nil, ErrNotObject
	}
	o := &jsonObject{}
	for dec.More() {
		t, err := dec.Token()
		if err != nil {
			return nil, err
		}
		var value json.RawMessage
		if err := dec.Decode(&value); err != nil {
			return nil, err
		}
		v, err := parseValue(value)
		if err != nil {
			return nil, err
		}
		o.set(t.(string), v)
	}
	return o, nil
}

// parseValue converts valid JSON to a value of a jsonObject.
func parseValue(raw json.RawMessage) (any, error) {
	switch raw[0] {
	case 'n':
		return nil, nil
	case '{':
		return parseObject(raw)
	}
	var b bytes.Buffer
	err := json.Compact(&b, raw)
	return json.RawMessage(b.Bytes()), err
}

func (o *jsonObject) orderedKeys() []string { return o.keys }

func (o *jsonObject) get(key string) (any, bool) { return goMap(o.values).get(key) }

func (o *jsonObject) set(key string, v any) {
	if o.values == nil {
		o.values = map[string]any{}
	}
	if _, exists := o.values[key]; !exists {
		o.keys = append(o.keys, key)
	}
	o.values[key] = v
}

func (o *jsonObject) remove(key string) {
	delete(o.values, key)
	for i, k := range o.keys {
		if k == key {
			o.keys = append(o.keys[:i], o.keys[i+1:]...)
			return
		}
	}
}

// textForm is Text for the values of any mapping, including those of a jsonObject.
func textForm(v any) string {
	if o, ok := v.(*jsonObject); ok {
		v = json.RawMessage(o.append(nil))
	}
	raw, ok := v.(json.RawMessage)
	if !ok {
		return Text(v)
	}
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.UseNumber()
	var decoded any
	if err := dec.Decode(&decoded); err != nil {
		return string(raw)
	}
	return Text(convertNumbers(decoded))
}

func (o *jsonObject) append(b []byte) []byte {
	b = append(b, '{')
	for i, k := range o.keys {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(appendString(b, k), ':')
		switch v := o.values[k].(type) {
		case *jsonObject:
			b = v.append(b)
		case json.RawMessage:
			b = append(b, v...)
		default:
			b = append(b, "null"...)
		}
	}
	return append(b, '}')
}

// appendString writes a JSON string.
func appendString(b []byte, s string) []byte {
	text, err := marshal(s)
	if err != nil {
		text = []byte(`""`) // a string always encodes
	}
	return append(b, text...)
}

// marshal encodes without the escapes that encoding/json adds for browsers.
func marshal(v any) ([]byte, error) {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	err := enc.Encode(v)
	return bytes.TrimSuffix(buf.Bytes(), []byte("\n")), err
}
