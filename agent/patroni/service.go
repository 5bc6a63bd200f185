package patroni

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync/atomic"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/etcd/etcdmember"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/log/logging"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/version"
)

// ServiceOptions concern the process rather than the member. All may be left out.
type ServiceOptions struct {
	// Witness runs only the embedded etcd, as witness: true in the file does.
	Witness bool
	// FlightRecord is a file to which the agent's inputs and decisions are appended.
	FlightRecord string
	// Reexec lets tanistctl reexec replace this process with the installed binary, while PostgreSQL
	// keeps running. No deferred function runs then. The program must call [Main], and must call
	// [CheckReexec] instead of running a member if its first argument is --check-reexec.
	Reexec bool
	// Reloading is called before each reload or reexec, and done after it, unless the process was
	// replaced. It is meant for notifying a service manager.
	Reloading func() (done func())
}

// Service is what the command tanist runs: an [Agent] or a witness, whichever the file describes,
// with its log.
type Service struct {
	cfg     Config // File and Logger are set
	options ServiceOptions
	log     *slog.Logger
	level   *slog.LevelVar // has no effect on the caller's logger
	endLog  func()

	witness *etcdmember.Member    // nil for an agent
	agent   atomic.Pointer[Agent] // nil until ready is closed
	ready   chan struct{}
}

// NewService reads the file, and opens the log. Without c.Logger, the service logs as the file's
// section log says, by default to standard error. Call Run afterwards, once.
func NewService(c Config, o ServiceOptions) (_ *Service, err error) {
	if o.Reloading == nil {
		o.Reloading = func() func() { return func() {} }
	}
	s := &Service{cfg: c, options: o, ready: make(chan struct{})}
	if err := s.readFile(); err != nil {
		return nil, err
	}
	if err := s.openLog(); err != nil {
		return nil, err
	}
	if s.isWitness() { // a reload needs the member, and may come while the volume is awaited
		if s.witness, err = etcdmember.New(s.cfg.File.EmbedEtcd, s.log); err != nil {
			s.endLog()
			return nil, err
		}
	}
	return s, nil
}

func (s *Service) isWitness() bool {
	return s.options.Witness || s.cfg.File != nil && s.cfg.File.Witness
}

func (s *Service) readFile() (err error) {
	c := &s.cfg
	if c.File == nil && !s.isWitness() {
		c.File, c.Warnings, err = config.LoadAgent(c.From, config.Checks{Programs: true, Files: true})
	}
	if s.isWitness() {
		c.File, c.Warnings, err = etcdmember.LoadWitness(c.From, config.Checks{Files: true})
	} else if err == nil {
		err = refuseRoot(os.Geteuid(), c.File.PostgreSQL.DataDir) // before root creates the log file
	}
	return err
}

func (s *Service) openLog() (err error) {
	if s.cfg.Logger == nil {
		s.log, s.level, s.endLog, err = wire.Logger(s.cfg.File.Log, os.Stderr)
	} else {
		s.log, s.level, s.endLog = logqueue.Wrap(s.cfg.Logger), new(slog.LevelVar), func() { logqueue.Flush(s.log) }
	}
	s.cfg.Logger = s.log
	return err
}

// Run runs the member until ctx ends, and returns nil after a clean shutdown. An error is also
// logged, with its hint.
func (s *Service) Run(ctx context.Context) error {
	defer s.endLog()
	run, title, name := s.runAgent, "tanist "+version.Release, s.cfg.File.Name
	if s.witness != nil {
		run, title, name = s.runWitness, title+", a witness", s.cfg.File.EmbedEtcd.Name
	}
	s.log.Info(title, "name", name, "scope", s.cfg.File.Scope, "pid", os.Getpid(), "event", "start")
	logWarnings(s.log, s.cfg.Warnings)
	if err := run(ctx); err != nil {
		attrs := []slog.Attr{slog.String("event", "fatal")}
		if hint := hinted.Hint(err); hint != "" {
			attrs = append(attrs, slog.String("hint", hint))
		}
		s.log.LogAttrs(ctx, logging.LevelCritical, err.Error(), attrs...)
		return err
	}
	s.log.Info("shut down cleanly")
	return nil
}

func (s *Service) runAgent(ctx context.Context) error {
	record, closeRecord, err := wire.Recorder(s.options.FlightRecord, s.log)
	if err != nil {
		return err
	}
	defer closeRecord()
	r := &reexecutor{service: s, environ: os.Environ(), isStopping: func() bool { return ctx.Err() != nil }}
	if r.program, err = findInstalledProgram(os.Args[0]); err != nil {
		return err
	}
	c := s.cfg
	c.Change = func(c *agent.Config) {
		c.Node.Recorder, c.REST.Reload = record, s.Reload
		if s.options.Reexec {
			c.REST.Reexec = r.reexec
		}
		if s.cfg.Change != nil {
			s.cfg.Change(c)
		}
	}
	a, err := New(ctx, c)
	if err != nil {
		return startError(ctx, err)
	}
	s.agent.Store(a)
	close(s.ready)
	if s.options.Reexec {
		watching, stop := context.WithCancel(ctx)
		defer stop()
		go r.program.watch(watching, a.Node()) // not awaited: the program's disk may hang
	}
	return a.Run(ctx)
}

// startError returns nil if the start has failed because the service was stopped.
func startError(ctx context.Context, err error) error {
	if _, isGuard := errors.AsType[*agent.GuardError](err); isGuard {
		err = hinted.Wrap(err, "if the guard cannot run here, use --unfenced; if the agent is then killed or "+
			"frozen, its server keeps accepting writes")
	}
	select {
	case <-ctx.Done():
		return nil
	default:
		return err
	}
}

// Reload reads the file again, as POST /reload does. An error is both logged and returned. It does
// nothing while an agent is not ready.
func (s *Service) Reload() error {
	a := s.Agent()
	if a == nil && s.witness == nil {
		return nil
	}
	defer s.options.Reloading()()
	if s.witness != nil {
		return s.reloadWitness()
	}
	err := a.Reload()
	s.level.Set(logging.Level(a.File().Log.Level))
	return err
}

// Ready is closed when Run has created the agent, or the witness has joined its etcd cluster.
// PostgreSQL may not be running yet. It stays open if Run fails before that.
func (s *Service) Ready() <-chan struct{} {
	if s.witness != nil {
		return s.witness.Started()
	}
	return s.ready
}

// Agent returns the agent once the service is ready. It is nil before, and for a witness.
func (s *Service) Agent() *Agent { return s.agent.Load() }

// Logger returns the member's logger, which works until Run returns.
func (s *Service) Logger() *slog.Logger { return s.log }

// IsAlive is false if the agent's loop or the witness's etcd hangs, so that the process should be
// restarted. Waiting for other members, or for a volume, is no reason for a restart.
func (s *Service) IsAlive(ctx context.Context) bool {
	if a := s.Agent(); a != nil {
		st := a.Node().Status()
		return a.Node().Now().Before(st.NextLoop.Add(st.Settings.TTL))
	}
	return s.witness == nil || s.witness.IsHealthy(ctx)
}
