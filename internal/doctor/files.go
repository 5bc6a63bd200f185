package doctor

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
)

// checkDisks looks at the file systems of the data directory, of pg_wal, of the tablespaces, and of
// the other files that the server needs. s is nil if the server does not answer.
func (m *Member) checkDisks(st *ha.Status, s serverSettings) Check {
	check, data := Check{Name: Disks, Member: st.Name}, m.Server.DataDir()
	type place struct{ what, path string }
	places := []place{{"the data directory", data}, {"pg_wal", filepath.Join(data, "pg_wal")}}
	spaces, err := os.ReadDir(filepath.Join(data, "pg_tblspc"))
	if err != nil {
		return check.unknown("list the tablespaces: %v", err)
	}
	for _, e := range spaces {
		places = append(places, place{"the tablespace " + e.Name(), filepath.Join(data, "pg_tblspc", e.Name())})
	}
	others := map[string]string{}
	if maps.Copy(others, m.Server.OtherDirs()); s["logging_collector"] == "on" {
		others["log_directory"] = m.inDataDir(s["log_directory"])
	}
	for _, what := range slices.Sorted(maps.Keys(others)) {
		if _, err := diskOf(others[what]); err == nil { // it may not exist yet, or be in memory
			places = append(places, place{what, others[what]})
		}
	}
	var details []string
	var findings []finding.Finding
	seen := map[string]bool{}
	for _, p := range places {
		d, err := diskOf(p.path)
		if err != nil {
			return check.unknown("check the disk of %s: %v", p.what, err)
		}
		if seen[d.device] {
			continue
		}
		seen[d.device] = true
		details = append(details, fmt.Sprintf("%s: %s", p.what, d))
		findings = append(findings, d.findings(p.what, st.Name)...)
	}
	return check.judged(strings.Join(details, "; "), findings...)
}

// StoreDisk checks the disk of an embedded etcd. Its zero value is ready for use.
type StoreDisk struct{ reading sync.Mutex }

// Check reports a lack of space in dir, unless the check of PostgreSQL's dataDir covers that disk.
// It returns when ctx ends. A disk that cannot be read is left to the checks of the store itself.
func (s *StoreDisk) Check(ctx context.Context, member, dir, dataDir string) []finding.Finding {
	found, _ := unlessHung(ctx, &s.reading, func() []finding.Finding {
		d, err := diskOf(dir)
		if err != nil {
			return nil
		}
		return d.ofStore(member, dataDir)
	})
	return found
}

func (d disk) ofStore(member, dataDir string) []finding.Finding {
	// checkDisks looks at nothing without that folder.
	if data, err := diskOf(filepath.Join(dataDir, "pg_tblspc")); err == nil && data.device == d.device {
		return nil
	}
	return d.findings("the embedded etcd", member)
}

// disk is a file system. The sizes are in bytes.
type disk struct {
	device     string
	size, free uint64
}

func (d disk) isLow() bool { return d.free < d.size/10 && d.free < 50<<30 }

func (d disk) findings(what, member string) []finding.Finding {
	if !d.isLow() {
		return nil
	}
	f := finding.Newf(finding.DiskLow, member, "the disk of %s on %s has only %s", what, member, d)
	if d.free == 0 {
		f.Message = fmt.Sprintf("the disk of %s on %s is full", what, member)
	}
	return []finding.Finding{f}
}

func (d disk) String() string {
	return fmt.Sprintf("%s free (%d %%)", formatSize(d.free), d.free*100/max(d.size, 1))
}

// checkRewind looks for what would keep the member from following another one after it has led.
func (m *Member) checkRewind(st *ha.Status, s serverSettings) Check {
	check := Check{Name: Rewind, Member: st.Name}
	var causes []string
	switch {
	case !st.Settings.Postgres.UsePgRewind:
		causes = []string{"use_pg_rewind is off (hint: tanistctl edit-config -s postgresql.use_pg_rewind=true)"}
	case s["data_checksums"] != "on" && s["wal_log_hints"] != "on":
		causes = []string{"it has neither data checksums nor wal_log_hints (hint: set wal_log_hints, and restart)"}
	case s["full_page_writes"] != "on":
		causes = []string{"full_page_writes is off (hint: turn it on)"}
	default:
		var err error
		if causes, err = m.rewindObstacles(s); err != nil {
			return check.unknown("read the data directory: %v", err)
		}
	}
	var findings []finding.Finding
	for _, cause := range causes {
		f := finding.Newf(finding.RewindImpossible, st.Name, "%s could not be rewound: %s", st.Name, cause)
		if st.Settings.Postgres.RemoveOnDiverged {
			f.Severity, f.Message = finding.Info, f.Message+"; it would be cloned instead"
		}
		findings = append(findings, f)
	}
	return check.judged("", findings...)
}

// rewindObstacles finds what people put at the top of a data directory, and pg_rewind fails at. The
// agent itself takes care of links, and of the server's TLS files.
func (m *Member) rewindObstacles(s serverSettings) (causes []string, err error) {
	entries, err := os.ReadDir(m.Server.DataDir())
	if err != nil {
		return nil, err
	}
	var tlsFiles []string
	for name, file := range s {
		if strings.HasPrefix(name, "ssl_") && file != "" {
			tlsFiles = append(tlsFiles, m.inDataDir(file))
		}
	}
	for _, e := range entries {
		switch path := m.inDataDir(e.Name()); {
		case e.Type()&fs.ModeSocket != 0:
			causes = append(causes, "pg_rewind fails on the socket "+path+" (hint: set unix_socket_directories "+
				"to a directory outside the data directory)")
		case e.Type()&fs.ModeSymlink != 0 || slices.Contains(tlsFiles, path):
		case isDenied(path):
			causes = append(causes, "pg_rewind has no permission to read and write "+path+" (hint: make it "+
				"writable for the agent's user, or keep it elsewhere)")
		}
	}
	return causes, nil
}

// checkPrograms looks for the programs that the member runs only in or after a change of leader.
func (m *Member) checkPrograms(st *ha.Status, s serverSettings) Check {
	needed := m.neededPrograms(st, s)
	var findings []finding.Finding
	for _, setting := range slices.Sorted(maps.Keys(needed)) {
		for _, program := range needed[setting] {
			if _, err := exec.LookPath(program); err == nil {
				continue
			}
			f := programMissing(st.Name, program, setting)
			if setting == "pre_promote" {
				f.Severity, f.Message = finding.Critical, f.Message+": it could not be promoted"
			}
			findings = append(findings, f)
		}
	}
	return Check{Name: Programs, Member: st.Name}.judged("", findings...)
}

func programMissing(member, program, setting string) finding.Finding {
	return finding.Newf(finding.ProgramMissing, member,
		"%s cannot run %s, which %s needs", member, redact.Text(program), setting)
}

// neededPrograms lists programs by the setting that needs them.
func (m *Member) neededPrograms(st *ha.Status, s serverSettings) map[string][]string {
	p := st.Settings.Postgres
	needed := map[string][]string{"before_stop": programOf(p.BeforeStop)}
	for event, command := range p.Callbacks {
		needed["the callback "+event] = programOf(command)
	}
	for _, method := range p.ReplicaMethods {
		needed["the replica method "+method.Name] = programOf(method.Command)
	}
	if p.UsePgRewind {
		needed["use_pg_rewind"] = []string{m.Server.Program("pg_rewind")}
	}
	restore := p.As(postgres.RoleReplica).RecoveryConf["restore_command"] // a primary is not given it
	if restore == "" {
		restore = s.as(st, postgres.RoleReplica, "restore_command")
	}
	needed["restore_command"] = m.programsOfShell(restore)
	if !st.Settings.Tags.NoFailover {
		needed["pre_promote"] = programOf(p.PrePromote)
		if archives(st, s) && s["archive_library"] == "" {
			needed["archive_command"] = m.programsOfShell(s.as(st, postgres.RolePrimary, "archive_command"))
		}
	}
	return needed
}

// programOf returns the program of a command that the agent runs without a shell, if there is one.
func programOf(command string) []string {
	words, _ := shellwords.Split(command) // the reader of the settings reports a mistake
	return words[:min(len(words), 1)]
}

// shellWords are run by the shell itself, and leave the next program to be found as usual.
var shellWords = []string{"test", "[", ":", "true", "false", "echo", "printf", "exit", "umask"}

// shellSyntax changes how the rest of a command is run.
var shellSyntax = []string{
	"cd", ".", "source", "exec", "eval", "export", "set", "command", "trap", "ulimit",
	"if", "for", "while", "until", "case",
}

// programsOfShell returns the programs that a command of the server certainly needs: the first one,
// and those after &&. It stops at syntax that only a shell can judge.
func (m *Member) programsOfShell(command string) (programs []string) {
	words, _ := shellwords.Split(command) // the server reports a mistake
	for i, word := range words {
		switch {
		case word == "||" || strings.HasSuffix(word, ";"):
			return programs
		case i > 0 && words[i-1] != "&&", slices.Contains(shellWords, word):
		case slices.Contains(shellSyntax, word) || strings.ContainsAny(word, "=$`(){}<>|&;~*!%"):
			return programs
		case strings.Contains(word, "/"):
			programs = append(programs, m.inDataDir(word))
		default:
			programs = append(programs, word)
		}
	}
	return programs
}
