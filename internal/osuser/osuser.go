// Package osuser finds users in all sources of nsswitch.conf, such as LDAP. In a static binary,
// os/user reads only /etc/passwd and /etc/group.
package osuser

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Lookup is [user.Lookup].
func Lookup(name string) (*user.User, error) {
	if u, err := user.Lookup(name); err == nil {
		return u, nil
	}
	return getent(name)
}

// IsUnknown tells a user who does not exist from a lookup that has failed.
func IsUnknown(err error) bool {
	_, ok := errors.AsType[user.UnknownUserError](err)
	return ok
}

// Current is [user.Current]. It asks the other sources if /etc/passwd and $USER do not help.
func Current() (*user.User, error) {
	if u := current.lookUp(strconv.Itoa(os.Getuid()), time.Now); u != nil {
		return u, nil
	}
	return user.Current()
}

var current cachedUser

// retryInterval keeps a directory that hangs from delaying every caller.
const retryInterval = 30 * time.Second

// cachedUser keeps only a success for good. Even "no such user" may come from a directory that is
// down.
type cachedUser struct {
	mu      sync.Mutex
	found   *user.User
	retryAt time.Time
}

// lookUp returns nil if no source knows the user.
func (c *cachedUser) lookUp(id string, now func() time.Time) *user.User {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.found != nil || now().Before(c.retryAt) {
		return c.found
	}
	var err error
	if c.found, err = user.LookupId(id); err != nil {
		c.found, err = getent(id)
	}
	if err != nil {
		c.retryAt = now().Add(retryInterval)
	}
	return c.found
}

// GroupIDs is [user.User.GroupIds]. Even a local user may be in a directory's groups.
func GroupIDs(u *user.User) ([]string, error) {
	text, err := output("id", "-G", u.Username)
	if errors.Is(err, exec.ErrNotFound) {
		return u.GroupIds()
	}
	return strings.Fields(text), err
}

func getent(nameOrID string) (*user.User, error) {
	const noSuchKey = 2
	line, err := output("getent", "passwd", nameOrID)
	exit, hasRun := errors.AsType[*exec.ExitError](err)
	switch f := strings.Split(line, ":"); {
	case errors.Is(err, exec.ErrNotFound), hasRun && exit.ExitCode() == noSuchKey:
		return nil, user.UnknownUserError(nameOrID)
	case err != nil:
		return nil, err
	case len(f) < 7:
		return nil, fmt.Errorf("getent passwd %s: the entry is malformed", nameOrID)
	default:
		return &user.User{Username: f[0], Uid: f[2], Gid: f[3], HomeDir: f[5]}, nil
	}
}

func output(command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second) // the directory may be down
	defer cancel()
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(command, " "), errors.Join(err, ctx.Err()))
	}
	return strings.TrimSpace(string(out)), nil
}
