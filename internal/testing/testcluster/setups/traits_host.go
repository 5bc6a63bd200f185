//go:build linux

package setups

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// hostTraits are things that an operating system or an orchestrator does to a member's files.
func hostTraits() []Trait {
	return []Trait{
		{
			Name:  "volatile-run",
			About: "the server's folders below /run are gone after a reboot",
			Apply: applyVolatileRun,
		},
		{Name: "group-writable", About: "data_dir gets mode 2770 before each operation", Apply: applyGroupWritable},
	}
}

// applyVolatileRun has a second socket folder and, on PostgreSQL 14, stats_temp_directory on a
// tmpfs.
// Report: https://github.com/patroni/patroni/issues/2715
func applyVolatileRun(s *Setup) {
	s.EachHost(func(m *Member) error {
		sockets, errSockets := m.MakeDir("run-sockets", 0o755)
		stats, errStats := m.MakeDir("run-stats", 0o700)
		m.Set("postgresql.parameters.unix_socket_directories", m.SocketDir+","+sockets)
		if s.Postgres.Major < 15 {
			m.Set("postgresql.parameters.stats_temp_directory", stats)
		}
		return errors.Join(errSockets, errStats)
	})
	s.onReboot = append(s.onReboot, func(m *Member) error {
		return errors.Join(os.RemoveAll(filepath.Join(m.Dir, "run-sockets")),
			os.RemoveAll(filepath.Join(m.Dir, "run-stats")))
	})
}

// applyGroupWritable does what a kubelet does to a volume with fsGroup, also under a running
// server.
// Report: https://github.com/patroni/patroni/issues/2307
func applyGroupWritable(s *Setup) {
	s.eachOperation(func(context.Context) error {
		var errs []error
		for _, m := range s.Members {
			if m.Running() {
				errs = append(errs, os.Chmod(m.DataDir, 0o770|fs.ModeSetgid))
			}
		}
		return errors.Join(errs...)
	}, nil)
}
