package document

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Scalar is a row of [Scalars]: a setting with a single value, bound to its field.
type Scalar struct {
	Section, Key, OldKey              string // Section is "" at the top level
	Topic, Type, Default, Description string // for docs/reference/keys.md
	// Value returns the field as a [Tree] holds it, or nil if the field asks for the default.
	Value func() any
	read  func(s *Section, key string)
	least int64
}

// Read sets the field from s, the row's section. An absent or invalid value gives the default.
func (r Scalar) Read(s *Section) { r.read(s, Alias(s, r.Key, cmp.Or(r.OldKey, r.Key))) }

// topic names the line of config/testdata/keys.txt that the rows replace.
func topic(name string, rows ...Scalar) []Scalar {
	for i := range rows {
		rows[i].Topic = name
	}
	return rows
}

// row is a setting at path, which is KEY or SECTION.KEY.
func row[T bool | string | int64](path, kind string, def T, description string, value func() T) Scalar {
	r := Scalar{Key: path, Type: kind, Description: description, Value: func() any { return value() }}
	if section, key, ok := strings.CutLast(path, "."); ok {
		r.Section, r.Key = section, key
	}
	if shown := fmt.Sprint(def); shown != "" {
		r.Default = "`" + shown + "`"
	}
	return r
}

func boolean(path string, field *bool, def bool, description string) Scalar {
	r := row(path, "boolean", def, description, func() bool { return *field })
	r.read = func(s *Section, key string) { *field = s.Boolean(key, def) }
	return r
}

func text(path string, field *string, def, description string) Scalar {
	r := row(path, "string", def, description, func() string { return *field })
	r.read = func(s *Section, key string) { *field = s.Text(key, def) }
	return r
}

func integer[N int | int64](path string, field *N, def, least, most int64, description string) Scalar {
	r := row(path, "integer", def, description, func() int64 { return int64(*field) })
	return r.within(def, least, most, "", func(n int64) { *field = N(n) })
}

func seconds(path string, field *time.Duration, def, least, most int64, description string) Scalar {
	r := row(path, "seconds", def, description, func() int64 { return int64(*field / time.Second) })
	return r.within(def, least, most, "s", func(n int64) { *field = time.Duration(n) * time.Second })
}

// megabytes is for a field that counts bytes.
func megabytes(path string, field *int64, def, least, most int64, description string) Scalar {
	r := row(path, "MB", def, description, func() int64 { return *field >> 20 })
	return r.within(def, least, most, "MB", func(n int64) { *field = n << 20 })
}

func (r Scalar) within(def, least, most int64, unit string, set func(int64)) Scalar {
	if most < 1<<20 { // a larger bound only prevents an overflow
		r.Type += fmt.Sprintf(", %d to %d", least, most)
	}
	r.least, r.read = least, func(s *Section, key string) { set(s.Integer(key, def, least, most, unit)) }
	return r
}

// timeout only sets the default: ttl and its like are read together, as they must fit each other.
func timeout(path string, field *time.Duration, def int64, description string) Scalar {
	r := seconds(path, field, def, 0, MaxSeconds, description).zeroIsDefault()
	r.read = func(*Section, string) { *field = time.Duration(def) * time.Second }
	return r
}

// zeroIsDefault lets an embedder leave a number at 0 to get the default. So does a negative number,
// if the setting allows none.
func (r Scalar) zeroIsDefault() Scalar {
	value := r.Value
	r.Value = func() any {
		if n, _ := value().(int64); n > 0 || n < 0 && r.least < 0 {
			return n
		}
		return nil
	}
	return r
}

func (r Scalar) formerly(key string) Scalar       { r.OldKey = key; return r }
func (r Scalar) typeShown(words string) Scalar    { r.Type = words; return r }
func (r Scalar) defaultShown(words string) Scalar { r.Default = words; return r }
