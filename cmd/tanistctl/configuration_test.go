package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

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

func TestVariablesOfAPodAreCompletedByTheAgentsFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "patroni.yml")
	a := &app{environ: []string{"PATRONI_KUBERNETES_NAMESPACE=db"}, installedGlobs: []string{file}}
	if _, err := a.configuration(); err == nil || !strings.Contains(err.Error(), "kubernetes.labels: is missing") {
		t.Fatalf("without the file: %v", err)
	}
	if err := os.WriteFile(file, []byte("kubernetes: {labels: {app: x}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := a.configuration()
	if err != nil || cfg.Kubernetes.Namespace != "db" || cfg.Kubernetes.Labels["app"] != "x" {
		t.Fatalf("with the file: %+v, %v", cfg, err)
	}
}
