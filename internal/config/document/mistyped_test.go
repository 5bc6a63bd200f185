package document

import "testing"

func TestCheckChange(t *testing.T) {
	for _, c := range []struct {
		old, next string
		refused   bool
	}{
		{`"max_connections":300`, `"max_connections":"1,000"`, true},
		{``, `"Wal_Level":"logicl"`, true},
		{``, `"max_wal_senders":[20]`, true},
		{``, `"wal_keep_segments":"many"`, true},
		{`"max_connections":10`, `"max_connections":11`, true},
		{`"max_connections":10`, `"max_connections":10,"work_mem":"8MB"`, false},
		{`"max_connections":10`, `"max_connections":null`, false},
		{``, `"max_connections":1000,"wal_log_hints":true,"port":"x"`, false},
	} {
		doc := func(parameters string) []byte { return []byte(`{"postgresql":{"parameters":{` + parameters + `}}}`) }
		if err := CheckChange(doc(c.old), doc(c.next)); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
