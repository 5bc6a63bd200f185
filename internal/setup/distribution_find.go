package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/pg/conffile"
	"github.com/tanist-ha/tanist/internal/pg/debian"
	"github.com/tanist-ha/tanist/internal/shellwords"
)

// distributionServer is a PostgreSQL server that the distribution's own service runs.
type distributionServer struct {
	unit      string
	startFile string // Debian's start.conf; empty elsewhere
	// The running server may have another directory and port than the next one.
	dataDirs, ports []string
	doubt           error // why it may have yet another directory
}

var redHatUnit = regexp.MustCompile(`(?m)^(postgresql(?:-[\d.]+)?)\.service\s`)

// distributionServers lists those of Debian's and Red Hat's layouts. It assumes no directory,
// because whoever moves the data to another volume often leaves the original behind.
func (h *host) distributionServers(ctx context.Context) (all []distributionServer, _ error) {
	for _, c := range debian.All(debian.Root()) {
		s := distributionServer{
			unit: fmt.Sprintf("postgresql@%d-%s", c.Major, c.Name), startFile: filepath.Join(c.Dir, "start.conf"),
		}
		s.addConfigured(c.File(), c.DataDir(), "")
		h.addRunning(ctx, &s)
		all = append(all, s)
	}
	// Our own unit is listed because systemctl fails if nothing matches.
	list, err := h.service(ctx, "list-unit-files", "--no-legend", "--full", "postgresql*.service", unit)
	if err != nil {
		return nil, fmt.Errorf("look for the distribution's server: %w", err)
	}
	for _, match := range redHatUnit.FindAllStringSubmatch(list, -1) {
		s := distributionServer{unit: match[1]}
		var env map[string]string
		if env, s.doubt = h.service.serverEnvironment(ctx, s.unit); env["PGDATA"] != "" {
			s.addConfigured(filepath.Join(env["PGDATA"], "postgresql.conf"), env["PGDATA"], env["PGPORT"])
		}
		h.addRunning(ctx, &s)
		if slices.ContainsFunc(s.dataDirs, func(dir string) bool { return binaries.OfData(dir) != 0 }) {
			all = append(all, s)
		}
	}
	return all, nil
}

func (s *distributionServer) add(dir, port string) {
	s.dataDirs, s.ports = slices.Compact(append(s.dataDirs, files.Resolve(dir))), append(s.ports, port)
}

// addConfigured adds the server that would start with file, which overrides dir and port.
func (s *distributionServer) addConfigured(file, dir, port string) {
	set, err := conffile.Read(file)
	dir = cmp.Or(set["data_directory"], dir)
	altered, errAltered := conffile.Read(filepath.Join(dir, "postgresql.auto.conf"))
	s.add(dir, cmp.Or(altered["port"], set["port"], port, "5432"))
	s.doubt = errors.Join(s.doubt, err, errAltered)
}

// addRunning adds the unit's postmaster, whose working directory is its data directory.
func (h *host) addRunning(ctx context.Context, s *distributionServer) {
	pid, err := h.service.property(ctx, s.unit, "MainPID")
	if s.doubt = errors.Join(s.doubt, err); err != nil || pid == "0" {
		return
	}
	read := func() error {
		text, err := files.ReadFile("/proc/"+pid+"/cwd/postmaster.pid", files.Text)
		lines := strings.Split(string(text), "\n") // pid, directory, time, port
		if len(lines) < 4 {
			return fmt.Errorf("find the data of process %s: %w", pid, cmp.Or(err, errors.New("it is starting")))
		}
		s.add(lines[1], lines[3])
		return nil
	}
	if read() != nil { // in a container, root may not inspect another user's process
		s.doubt = errors.Join(s.doubt, h.owner.do(read))
	}
}

var (
	environmentFile = regexp.MustCompile(`(?m)^(.+) \(ignore_errors=`)
	dataOption      = regexp.MustCompile(`\s(?:-D\s*|--pgdata[= ]|--data[-_]directory=|data_directory=)(\S+)`)
)

// serverEnvironment returns the variables of a unit. PGDATA is that of its command line, if any.
func (s systemd) serverEnvironment(ctx context.Context, unit string) (map[string]string, error) {
	inline, errInline := s.property(ctx, unit, "Environment")
	list, errList := s.property(ctx, unit, "EnvironmentFiles")
	command, errCommand := s.property(ctx, unit, "ExecStart")
	assignments, err := shellwords.Split(inline)
	for _, match := range environmentFile.FindAllStringSubmatch(list, -1) {
		text, _ := files.ReadFile(match[1], files.Text) // it is optional, or the unit cannot start
		assignments = slices.AppendSeq(assignments, strings.Lines(string(text)))
	}
	env := map[string]string{}
	for _, a := range assignments {
		name, value, _ := strings.Cut(a, "=")
		env[strings.TrimSpace(name)] = strings.Trim(strings.TrimSpace(value), `"'`)
	}
	for _, match := range dataOption.FindAllStringSubmatch(command, -1) {
		env["PGDATA"] = os.Expand(match[1], func(name string) string { return env[name] })
	}
	return env, errors.Join(errInline, errList, errCommand, err)
}
