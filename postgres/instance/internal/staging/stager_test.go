package staging

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

func TestCopyWithFormerPasswordsIsNotReused(t *testing.T) {
	roles := &session.Roles{Replication: session.Role{Username: "replicator", Password: "first"}}
	s := &Stager{Roles: roles, passwords: roles.Passwords()}
	s.finish(restore.Result{Satisfies: &restore.Request{}}, nil)
	for password, want := range map[string]bool{"first": true, "second": false} {
		roles.ChangePasswords(map[string]string{"replicator": password})
		if got := s.Status().Result.Satisfies != nil; got != want {
			t.Errorf("after a reload with the password %s, the copy can be reused: %t", password, got)
		}
	}
}
