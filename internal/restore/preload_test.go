package restore

import (
	"strings"
	"testing"
)

func TestSplitPreloadSplitsAsPostgreSQL(t *testing.T) {
	for _, c := range []struct{ value, kept, active string }{
		{``, ``, ``},
		{`auto_explain, "$libdir/pg_cron.so" , pgaudit`, `auto_explain,pgaudit`, `pg_cron`},
		{`"/opt/a,b/pg_cron", "/opt/a,b/pgaudit"`, `"/opt/a,b/pgaudit"`, `pg_cron`},
		{`"auto_explain,pg_cron"`, `"auto_explain,pg_cron"`, ``},
		{`"say ""no""", " padded"`, `"say ""no"""," padded"`, ``},
		{`auto_explain,,pg_cron`, ``, ``}, // the source loaded none of a list with a syntax error
	} {
		kept, active := SplitPreload(c.value)
		if strings.Join(kept, ",") != c.kept || strings.Join(active, ",") != c.active {
			t.Errorf("%s: kept %q, and left out %q", c.value, kept, active)
		}
	}
}
