package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The file and the environment are shown merged, with the same values except for secrets.
func TestYAML(t *testing.T) {
	name := filepath.Join(t.TempDir(), "p.yml")
	text := `scope: "010"
name: n
restapi: {listen: 10.0.0.1:8008, authentication: {username: admin, password: 12345}}
etcd3: {hosts: [a:1, b:2], url: "http://u:secret@c:1"}
postgresql:
  pg_hba: [local all all trust, host all all all ldap ldapbindpasswd=x]
  parameters: {work_mem: 12MB, password_encryption: md5, my.api_key: x, archive_command: TOKEN=x push s3://b/%f}
  recovery_conf: {restore_command: get %f}
  callbacks: {on_start: "on"}
tags: {dc: 1.5, nosync: off}
`
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, _, err := Load(Options{Path: name, Environ: []string{"PATRONI_NAME=m", "PATRONI_SUPERUSER_PASSWORD=secret"}})
	if c == nil {
		t.Fatal(err)
	}
	got, err := c.YAML()
	if err != nil {
		t.Fatal(err)
	}
	want := `scope: "010"
name: m
restapi:
  listen: 10.0.0.1:8008
  authentication:
    username: admin
    password: '***'
etcd3:
  hosts:
    - a:1
    - b:2
  url: http://xxxxx@c:1
postgresql:
  authentication:
    superuser:
      password: '***'
  pg_hba:
    - local all all trust
    - host all all all ldap ldapbindpasswd=***
  parameters:
    work_mem: 12MB
    password_encryption: md5
    my.api_key: '***'
    archive_command: TOKEN=*** push s3://b/%f
  recovery_conf:
    restore_command: get %f
  callbacks:
    on_start: "on"
tags:
  dc: 1.5
  nosync: false
`
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Error(diff)
	}
}
