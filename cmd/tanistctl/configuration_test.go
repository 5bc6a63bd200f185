package main

import "testing"

func TestUserConfigDir(t *testing.T) {
	a := &app{environ: []string{"HOME=/home/dba", `APPDATA=C:\Users\dba\AppData\Roaming`}}
	for system, want := range map[string]string{
		"linux":   "/home/dba/.config",
		"darwin":  "/home/dba/Library/Application Support",
		"windows": `C:\Users\dba\AppData\Roaming`,
	} {
		if got := a.userConfigDir(system); got != want {
			t.Errorf("%s: %s, want %s", system, got, want)
		}
	}
}
