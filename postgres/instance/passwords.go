package instance

import (
	"fmt"
	"strconv"

	"github.com/tanist-ha/tanist/postgres"
)

// ChangePasswords sets new passwords, by role, for all future connections, including a standby's
// replication connection.
func (i *Instance) ChangePasswords(passwords map[string]string) error {
	i.roles.ChangePasswords(passwords)
	_, st := i.conf.Current()
	if st.Conninfo == "" {
		return nil
	}
	to, err := postgres.ParseConninfo(st.Conninfo)
	if err != nil {
		return fmt.Errorf("read the server's upstream: %w", err)
	}
	port, err := strconv.Atoi(to["port"])
	if err != nil {
		return fmt.Errorf("read the server's upstream: port: %w", err)
	}
	return i.roles.UpdatePassFile(to["host"], port, to["passfile"])
}
