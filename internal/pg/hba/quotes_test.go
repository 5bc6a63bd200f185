package hba

import (
	"strings"
	"testing"
)

func TestJoinRestoresQuotes(t *testing.T) {
	for words, want := range map[string]string{
		`host|a,b|c|all|ldap|ldapbindpasswd=x#y|ldapport=1`:  `host a,b c all ldap ldapbindpasswd="x#y" ldapport=1`,
		`host|a|c|all|ldap|ldapsuffix=, dc=b|ldapprefix=cn=`: `host a c all ldap ldapsuffix=", dc=b" ldapprefix=cn=`,
		`host|a|c|all|ldap|ldapbasedn="o=a,c=b"`:             `host a c all ldap ldapbasedn="o=a,c=b"`,
		`host|a|c|all|ldap|ldapserver=a ldapport=1`:          `host a c all ldap ldapserver=a ldapport=1`,
		`local|my db,b|c#|peer|# why`:                        `local "my db",b "c#" peer # why`,
		`local|a,|b|c|peer`:                                  `local a, b c peer`,
		`host a b all md5 # x=1, y`:                          `host a b all md5 # x=1, y`,
		`host a b|all|md5`:                                   `host a b all md5`,
	} {
		if got := Join(strings.Split(words, "|")); got != want || CheckQuotes(got) != nil {
			t.Errorf("%s: %s, %v", words, got, CheckQuotes(got))
		}
	}
}
