package hba

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(dir+"/d/folder.conf", 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"names": "a, \"b c\" # d\n@d/more\n", "d/more": "e @last", "d/last": "f", "loop": "include loop",
		"d/2.conf": "local @last all peer", "d/1.conf": "local one all peer", "d/.0.conf": "local hidden all peer",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for text, want := range map[string]string{
		"local\tall, \\\r\n  repli\\\ncation all peer # why": "local all,replication all peer",
		"# no rule \\\nlocal all all trust":                  "",
		`host "a#b" "@x" all ldap ldapprefix="cn=a, b"`:      `host "a#b" "@x" all ldap ldapprefix="cn=a, b"`,
		"local all all peer map=a\\# no continuation":        `local all all peer map=a\ `,
		"local @names all peer":                              `local a,"b c",e,f all peer`,
		"include_if_exists none\ninclude_dir \"d\"":          "local one all peer|local f all peer",
		"include none": "no such file",
		"include loop": "nested too deeply",
	} {
		rules, err := Parse(text, dir+"/pg_hba.conf", 16)
		var lines []string
		for _, r := range rules {
			lines = append(lines, r.String())
		}
		got := strings.Join(lines, "|")
		if err == nil && got != want || err != nil && (want == "" || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %q, %v; want %q", text, got, err, want)
		}
	}
	if got := Token(`"a""b"c`).Text(); got != `a"bc` || Token(`"all"`).Is("all") {
		t.Errorf("quotes: %s", got)
	}
}
