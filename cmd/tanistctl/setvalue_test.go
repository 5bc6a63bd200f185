package main

import "testing"

func TestParametersAsTyped(t *testing.T) {
	doc := func(parameters string) string { return `{"postgresql":{"parameters":{"a.b":1` + parameters + `}}}` }
	for _, c := range []struct{ old, typed, want string }{
		{``, `work_mem = 8MB `, `,"work_mem":"8MB"`},
		{``, `work_mem = 8MB   # min 64kB`, `,"work_mem":"8MB"`},
		{`,"work_mem":"4MB"`, `WORK_MEM=8MB`, `,"work_mem":"8MB"`},
		{`,"TimeZone":"UTC","timezone":"CET"`, `timezone=UTC`, `,"TimeZone":"UTC"`},
		{`,"TimeZone":"UTC"`, `timezone = null`, ``},
		{`,"work_mem":"4MB"`, `work_mem=`, ``},
		{``, `app.x='null'`, `,"app.x":"null"`},
		{``, `search_path="$user", app`, `,"search_path":"\"$user\", app"`},
		{``, `search_path="$user", "app"`, `,"search_path":"\"$user\", \"app\""`},
		{``, `log_line_prefix=%t [%p]: #%l `, `,"log_line_prefix":"%t [%p]: #%l "`},
		{``, `log_line_prefix = 'it''s '  # why`, `,"log_line_prefix":"it's "`},
		{``, `archive_command='copy \d %p'`, `,"archive_command":"copy \\d %p"`},
		{``, `app.x=2.10`, `,"app.x":"2.10"`},
		{``, `app.x=0042`, `,"app.x":"0042"`},
		{``, `app.x=1:30`, `,"app.x":"1:30"`},
		{``, `app.x=no`, `,"app.x":"no"`},
		{``, `app.x=-`, `,"app.x":"-"`},
		{``, `app.x=0.9`, `,"app.x":0.9`},
		{``, `max_connections=200`, `,"max_connections":200`},
		{``, `fsync=yes`, `,"fsync":true`},
		{``, `archive_command=on`, `,"archive_command":"on"`},
	} {
		if got, err := setValue([]byte(doc(c.old)), parametersPath, c.typed); string(got) != doc(c.want) {
			t.Errorf("%s: %s, %v", c.typed, got, err)
		}
	}
}
