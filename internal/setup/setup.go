// Package setup turns this host into a member, for tanist init and tanist join.
//
// The configuration file is the commit point. Until it exists, a repeated command starts over, and
// nothing has run that could have left data. Once it exists, a repeated command only frees the
// port, starts the service and waits.
package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/setup/generate"
)

// DefaultFile is the file that the packaged unit reads.
const DefaultFile = "/etc/patroni/patroni.yml"

// Options are those of both commands. Name, Address, Site and DataDir may be empty.
type Options struct {
	File                         string
	Name, Address, Site, DataDir string
	SocketDir                    string // unix_socket_directories; may be empty
	Memory                       int64  // in bytes; measured if 0
	NoStart                      bool   // only write the file, and leave all services alone
	IsEmbedded                   bool   // the caller runs the agent, and needs no advice on that

	// MissingVolume returns the mount point of dir if that is configured but not mounted, or "".
	MissingVolume func(dir string) string
	Out           io.Writer
}

// host is one run of a command.
type host struct {
	Options
	command string // join, or init with the option that says where its data come from
	service systemd
	owner   account // set by findOwner
	// fill, if set, gives the member its data once the agent is started.
	fill func(context.Context, *watcher) error
	// checkRepeated, if set, may refuse to go on with the file of an earlier run.
	checkRepeated func(*config.Config) error
}

func refuse(hint, format string, args ...any) error {
	return hinted.Wrap(fmt.Errorf(format, args...), hint)
}

func (h *host) printf(format string, args ...any) { fmt.Fprintf(h.Out, format+"\n", args...) }

// heading marks the files that the command may continue with.
func (h *host) heading() string { return "Written by tanist " + h.command + "." }

// run calls configure unless an earlier run has written the file, and otherwise resume. It returns
// the member's configuration once the member works, and nil with NoStart.
func (h *host) run(
	ctx context.Context, configure func(context.Context) error, resume func(context.Context, *config.Config) error,
) (*config.Config, error) {
	if err := h.prepare(ctx); err != nil {
		return nil, err
	}
	unlock, err := lockDirectory(filepath.Dir(h.File))
	if err != nil {
		return nil, err
	}
	defer unlock()
	isRepeated, err := h.hasOwnFile()
	if err == nil && !isRepeated {
		err = configure(ctx)
	}
	if err != nil {
		return nil, err
	}
	cfg, _, err := config.Load(config.Options{Path: h.File})
	if err == nil && isRepeated {
		if err = h.checkSameMember(cfg); err == nil {
			err = resume(ctx, cfg)
		}
	}
	if err != nil {
		return nil, err
	}
	if isRepeated {
		h.printf("%s already has the configuration of %s in cluster %s", h.File, cfg.Name, cfg.Scope)
	}
	if h.NoStart {
		h.printHowToStart(cfg)
		return nil, nil
	}
	if isRepeated {
		if err := h.freePort(ctx, cfg); err != nil {
			return nil, err
		}
	}
	return cfg, h.start(ctx, cfg)
}

func (h *host) printHowToStart(cfg *config.Config) {
	if h.IsEmbedded || h.fill != nil { // a restore has its own advice
		return
	}
	first := ""
	if !cfg.Witness { // the distribution's server was left alone
		first = fmt.Sprintf("stop and disable any PostgreSQL service on port %d, and ", cfg.PostgreSQL.ListenPort)
	}
	h.printf("to start the agent, repeat the command without --no-start")
	h.printf("to start it yourself instead, %srun as postgres: tanist %s", first, h.File)
}

// freePort is for a repeated command. The first run may have had NoStart, or a power cut may have
// enabled the distribution's service again.
func (h *host) freePort(ctx context.Context, cfg *config.Config) error {
	if err := h.findOwner(ctx, cfg.Witness); err != nil || cfg.Witness {
		return err
	}
	return h.retireDistributionServers(ctx, cfg.PostgreSQL.ListenPort)
}

func (h *host) prepare(ctx context.Context) (err error) {
	if h.File, err = filepath.Abs(h.File); err == nil && h.DataDir != "" {
		h.DataDir, err = filepath.Abs(h.DataDir)
	}
	if err == nil && h.SocketDir != "" {
		h.SocketDir, err = filepath.Abs(h.SocketDir)
	}
	switch {
	case err != nil:
		return fmt.Errorf("resolve a path: %w", err)
	case h.NoStart:
		return nil
	case os.Geteuid() != 0:
		return refuse("run it with sudo, or give --no-start and --config to write only the file",
			"tanist %s needs root, to set up the service", h.command)
	}
	return h.service.checkUnit(ctx, h.File)
}

// hasOwnFile reports whether this command has written the file. It refuses any other file.
func (h *host) hasOwnFile() (bool, error) {
	text, err := files.ReadFile(h.File, files.Text)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, generate.CheckAbsent(h.File) // it may be a dangling link
	case err != nil:
		return false, fmt.Errorf("read the existing configuration: %w", err)
	case bytes.Contains(text, []byte("\n"+yamlfile.Comment(h.heading())+"\n")):
		return true, nil
	case h.command != "join" && bytes.Contains(text, []byte("\n# Written by tanist init")):
		return false, refuse("repeat the command that its second line names; "+startOverHint,
			"%s was written by tanist init with other options", h.File)
	}
	return false, refuse(startOverHint, "%s exists, and was not written by tanist %s", h.File, h.command)
}

const startOverHint = "if this host no longer belongs to that cluster, stop its agent, and move away that file, " +
	"the data directory, and DATADIR.* beside it"

// checkSameMember refuses a repetition whose options would have no effect.
func (h *host) checkSameMember(cfg *config.Config) error {
	address, _ := generate.ParseAddress(h.Address) // an invalid one differs too
	for _, o := range []struct {
		flag, given string
		isSame      bool
	}{
		{"name", h.Name, h.Name == cfg.Name},
		{"site", h.Site, h.Site == cfg.Site},
		{"address", h.Address, cfg.Witness || address == cfg.RestAPI.ConnectAddress.Host},
		{"data-dir", h.DataDir, cfg.Witness || h.DataDir == cfg.PostgreSQL.DataDir},
	} {
		if o.given != "" && !o.isSame {
			return h.differs(cfg, "--"+o.flag+" "+o.given)
		}
	}
	if h.SocketDir != "" && !cfg.Witness {
		s, err := cfg.Dynamic(nil)
		if err == nil && s.Postgres.Parameters["unix_socket_directories"] != h.SocketDir {
			return h.differs(cfg, "the socket directory "+h.SocketDir)
		}
	}
	return wire.CheckJoinable(cfg)
}

func (h *host) differs(cfg *config.Config, option string) error {
	return refuse("repeat the command with its first options; "+startOverHint,
		"%s already has the configuration of %s in cluster %s, which does not match %s",
		h.File, cfg.Name, cfg.Scope, option)
}

// install checks that this host can run file, makes room for it, calls lastStep, and writes it.
// Making room stops a server, so all that can be refused earlier belongs in check.
func (h *host) install(ctx context.Context, file *generate.File, check, lastStep func(*config.Config) error) error {
	file.SetHeading(h.heading())
	if h.DataDir != "" {
		file.SetDataDir(h.DataDir)
	}
	if h.SocketDir != "" {
		file.SetSocketDir(h.SocketDir)
	}
	var cfg *config.Config
	if err := h.owner.do(func() (err error) {
		cfg, _, err = file.Load(config.Checks{Programs: true, Files: true})
		return err
	}); err != nil {
		return err
	}
	if err := wire.CheckJoinable(cfg); err != nil {
		return err
	}
	if err := check(cfg); err != nil {
		return err
	}
	if err := h.checkNoData(cfg); err != nil {
		return err
	}
	if err := h.checkNetwork(ctx, file, cfg); err != nil {
		return err
	}
	if err := h.makeRoom(ctx, cfg); err != nil {
		return err
	}
	if _, _, err := file.Load(config.Checks{Ports: true}); err != nil {
		return err
	}
	if err := lastStep(cfg); err != nil {
		return err
	}
	return h.write(file)
}

// makeRoom provides the data directories and the port.
func (h *host) makeRoom(ctx context.Context, cfg *config.Config) error {
	if err := h.createDataDir(cfg.EmbedEtcd.DataDir); err != nil || cfg.Witness {
		return err
	}
	if err := h.createDataDir(cfg.PostgreSQL.DataDir); err != nil || h.NoStart {
		return err
	}
	return h.retireDistributionServers(ctx, cfg.PostgreSQL.ListenPort)
}

func (h *host) write(file *generate.File) error {
	text, err := file.YAML()
	if err == nil {
		err = h.owner.writeFile(h.File, text)
	}
	if err != nil {
		return err
	}
	for _, note := range file.Notes {
		h.printf("note: %s", note)
	}
	h.printf("wrote %s", h.File)
	return nil
}
