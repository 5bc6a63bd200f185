package osuser

import (
	"os"
	"os/user"
	"slices"
	"testing"
	"time"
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

func TestFailedLookupIsRepeated(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	const down, up = "exit 2", "echo in-ldap:x:543254:26::/var/lib/pgsql:/bin/sh"
	var cache cachedUser
	for i, step := range []struct {
		getent  string
		at      time.Duration
		isFound bool
	}{{down, 0, false}, {up, time.Second, false}, {up, retryInterval, true}, {down, time.Hour, true}} {
		if err := os.WriteFile(dir+"/getent", []byte("#!/bin/sh\n"+step.getent), 0o700); err != nil {
			t.Fatal(err)
		}
		now := func() time.Time { return time.Time{}.Add(step.at) }
		if u := cache.lookUp("543254", now); (u != nil) != step.isFound {
			t.Errorf("step %d: got %+v", i, u)
		}
	}
}
