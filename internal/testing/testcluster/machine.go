//go:build linux

package testcluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// restartDelay is how long the packaged unit waits before it restarts the ended p: RestartSec,
// and the sleep of ExecStopPost after an exit with an error.
func restartDelay(p *process) time.Duration {
	const pause = 100 * time.Millisecond
	if p.cmd.ProcessState.ExitCode() > 0 {
		return pause + time.Second
	}
	return pause
}

// Machine makes a node behave like a host with a service manager. It boots, shuts down and loses
// power, and has its own data volume, boot ID, /dev/shm and resolv.conf. Its services run as under
// the packaged unit: they are restarted when they exit, a stop signals only the main process, and
// it has no timeout.
//
// It needs root and the layout Namespaces. The harness must run in a mount namespace of its own,
// whose mounts are shared: otherwise other hosts keep a disk mounted after its power cut. The
// methods of one Machine must not be called concurrently.
type Machine struct {
	Disk *Disk
	// Disks are mounted at a boot, and lose unsynced data in a power cut. The first is Disk.
	Disks []*Disk
	// RequiresDisk delays the services until the disk is mounted, like RequiresMountsFor.
	RequiresDisk bool

	n        *Node
	services []*service // in the order of their start; the agent is the last
}

// AddMachine makes the node a Machine, which is switched off and has its disk mounted.
func (n *Node) AddMachine(diskMegabytes int, resolvConf string) (*Machine, error) {
	disk, errDisk := n.AddDisk("disk", diskMegabytes)
	shm, errShm := n.MakeDir("shm", 0o755)
	err := errors.Join(errDisk, errShm,
		n.MountFile("/etc/resolv.conf", resolvConf), n.MountFile("/proc/sys/kernel/random/boot_id", ""))
	if err != nil {
		return nil, err
	}
	n.volumes = append(n.volumes, volume{shm, "/dev/shm"})
	agent := &service{launch: func() (*process, error) {
		err := n.Start()
		return n.agent.Load(), err
	}}
	n.Machine = &Machine{Disk: disk, Disks: []*Disk{disk}, n: n, services: []*service{agent}}
	return n.Machine, nil
}

// AddService adds a program that starts before the agent and stops after it.
func (m *Machine) AddService(name string, args ...string) {
	n, o := m.n, m.n.c.baseSpec
	o.args, o.dir, o.logFile, o.ns = args, n.Dir, filepath.Join(n.Dir, name+".log"), n.ns
	o.env, o.volumes = slices.Concat(o.env, []string{n.envMarker()}), n.volumes
	m.services = slices.Insert(m.services, 0, &service{launch: func() (*process, error) { return startProcess(o) }})
}

// Boot switches the machine on.
func (m *Machine) Boot() error {
	if err := m.powerOn(); err != nil {
		return err
	}
	return m.MountDisk()
}

// BootWithoutDisk is a Boot in which the data volume is missing until MountDisk.
func (m *Machine) BootWithoutDisk() error {
	if err := m.powerOn(); err != nil || m.RequiresDisk {
		return err
	}
	return m.EnableServices()
}

// MountDisk mounts the data volume, and starts the services that have waited for it.
func (m *Machine) MountDisk() error {
	if err := m.EachDisk((*Disk).mount); err != nil {
		return err
	}
	return m.EnableServices()
}

// BootWithoutServices is a Boot after which nothing runs until EnableServices.
func (m *Machine) BootWithoutServices() error {
	return errors.Join(m.powerOn(), m.EachDisk((*Disk).mount))
}

// EachDisk calls do for all disks, also after an error.
func (m *Machine) EachDisk(do func(*Disk) error) (err error) {
	for _, d := range m.Disks {
		err = errors.Join(err, do(d))
	}
	return err
}

func (m *Machine) powerOn() error {
	id := make([]byte, 16)
	_, _ = rand.Read(id) // never fails
	text := fmt.Sprintf("%x-%x-%x-%x-%x\n", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
	_, err := m.n.WriteFile("boot_id", text)
	for _, dir := range []string{filepath.Join(m.n.Dir, "shm"), m.n.SocketDir} {
		entries, errRead := os.ReadDir(dir)
		err = errors.Join(err, errRead)
		for _, e := range entries {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	isLeft, errAddress := m.n.HasAddress(ServiceAddress)
	if isLeft {
		errAddress = m.n.RemoveAddress(ServiceAddress)
	}
	return errors.Join(err, errAddress, m.n.Heal())
}

// EnableServices starts the services after DisableServices. None of them may be running.
func (m *Machine) EnableServices() (err error) {
	for _, s := range m.services {
		err = errors.Join(err, s.enable())
	}
	return err
}

// DisableServices ends the restarts, and leaves running what runs.
func (m *Machine) DisableServices() {
	for _, s := range m.services {
		s.disable()
	}
}

// RestartAgent is `systemctl restart`.
func (m *Machine) RestartAgent(ctx context.Context) error {
	agent := m.services[len(m.services)-1]
	if err := agent.stop(ctx); err != nil {
		return err
	}
	return agent.enable()
}

// CutPower switches the machine off. No connection is reset, and unsynced data is lost.
func (m *Machine) CutPower(ctx context.Context) error {
	m.DisableServices()
	if err := m.n.Partition(); err != nil {
		return err
	}
	m.n.SignalAll(syscall.SIGSTOP) // or the processes would react to the errors of the disk
	if err := m.EachDisk((*Disk).Detach); err != nil {
		return err
	}
	return m.powerOff(ctx)
}

// ShutDown stops the services one by one, and switches the machine off.
func (m *Machine) ShutDown(ctx context.Context) error {
	for _, s := range slices.Backward(m.services) {
		if err := s.stop(ctx); err != nil {
			return err
		}
	}
	return m.powerOff(ctx)
}

// TerminateAll is a ShutDown in which all processes get SIGTERM at once.
func (m *Machine) TerminateAll(ctx context.Context) error {
	m.DisableServices()
	m.n.SignalAll(syscall.SIGTERM)
	for _, s := range m.services {
		select {
		case <-s.current.done:
		case <-ctx.Done():
			return fmt.Errorf("wait for %s to exit after SIGTERM: %w", s.current.cmd.Path, context.Cause(ctx))
		}
	}
	return m.powerOff(ctx)
}

func (m *Machine) powerOff(ctx context.Context) error {
	if err := errors.Join(m.n.Partition(), m.n.KillHost(ctx)); err != nil {
		return err
	}
	return m.EachDisk(func(d *Disk) error { return d.unmount(ctx) })
}

// service is a program that is restarted for as long as it is enabled.
type service struct {
	launch  func() (*process, error)
	current *process // belongs to supervise while the service is enabled
	cancel  func()   // nil unless it is enabled
}

func (s *service) enable() (err error) {
	if s.cancel != nil {
		return nil
	}
	if s.current, err = s.launch(); err != nil {
		return err
	}
	disabled, done := make(chan struct{}), make(chan struct{})
	s.cancel = func() { close(disabled); <-done }
	go func() {
		defer close(done)
		s.supervise(disabled)
	}()
	return nil
}

func (s *service) supervise(disabled <-chan struct{}) {
	for {
		select {
		case <-disabled:
			return
		case <-s.current.done:
		}
		select {
		case <-disabled:
			return
		case <-time.After(restartDelay(s.current)):
		}
		if next, err := s.launch(); err == nil { // else the next round tries again
			s.current = next
		}
	}
}

func (s *service) disable() {
	if s.cancel != nil {
		s.cancel()
		s.cancel = nil
	}
}

func (s *service) stop(ctx context.Context) error {
	s.disable()
	return s.current.signalAndWait(ctx, syscall.SIGTERM)
}
