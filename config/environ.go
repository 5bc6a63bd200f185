package config

import (
	"os/user"
	"strings"
)

// environ holds variables as os.Environ gives them.
type environ []string

// get is the value of a variable without space around it; "" if it is not set.
func (e environ) get(name string) (value string) {
	for _, pair := range e {
		if v, ok := strings.CutPrefix(pair, name+"="); ok {
			value = strings.TrimSpace(v)
		}
	}
	return value
}

// defaultRole is the role that libpq logs in as if it is given none; "" if that is not known.
func (e environ) defaultRole() string {
	if name := e.get("PGUSER"); name != "" {
		return name
	}
	if me, err := user.Current(); err == nil {
		return me.Username
	}
	return "" // Validate asks for a name
}
