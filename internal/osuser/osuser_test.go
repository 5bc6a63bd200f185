package osuser

import (
	"os"
	"os/user"
	"slices"
	"testing"
)

func TestUserFromADirectory(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if _, err := Lookup("in-ldap"); !IsUnknown(err) {
		t.Errorf("without getent: %v", err)
	}
	for name, script := range map[string]string{
		"id": "echo 26 7000",
		"getent": `case $2 in
			in-ldap) echo 'in-ldap:*:5432:26::/var/lib/pgsql:/bin/sh';;
			failing) exit 1;;
			*) exit 2; esac`,
	} {
		if err := os.WriteFile(dir+"/"+name, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	u, err := Lookup("in-ldap")
	if err != nil || *u != (user.User{Username: "in-ldap", Uid: "5432", Gid: "26", HomeDir: "/var/lib/pgsql"}) {
		t.Fatalf("got %+v, %v", u, err)
	}
	if groups, err := GroupIDs(u); !slices.Equal(groups, []string{"26", "7000"}) {
		t.Errorf("groups %q, %v", groups, err)
	}
	for name, isUnknown := range map[string]bool{"nowhere": true, "failing": false} {
		if _, err := Lookup(name); err == nil || IsUnknown(err) != isUnknown {
			t.Errorf("%s: %v", name, err)
		}
	}
}
