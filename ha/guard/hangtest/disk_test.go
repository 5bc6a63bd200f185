//go:build linux

package hangtest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
)

// diskEnv makes this test binary act as a disk. It mounts a FUSE file system with one file, this
// binary, at the path in the variable. (It must be a separate process, because one that executes a
// program from its own file system deadlocks.) The disk hangs at the first byte on its standard
// input.
const diskEnv = "HANGTEST_DISK"

// disk is the file system as its process sees it.
type disk struct {
	fs.Inode
	hangs atomic.Bool
}

func (d *disk) wait() {
	if d.hangs.Load() {
		select {}
	}
}

// program is the file.
type program struct {
	fs.Inode
	disk *disk
	text []byte
}

var (
	_ = (fs.NodeOnAdder)((*disk)(nil))
	_ = (fs.NodeOpener)((*program)(nil))
	_ = (fs.NodeReader)((*program)(nil))
	_ = (fs.NodeGetattrer)((*program)(nil))
)

func (d *disk) OnAdd(ctx context.Context) {
	text, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		panic(err)
	}
	d.AddChild("program", d.NewPersistentInode(ctx, &program{disk: d, text: text}, fs.StableAttr{}), false)
}

func (p *program) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	p.disk.wait()
	return nil, fuse.FOPEN_KEEP_CACHE, 0
}

func (p *program) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	p.disk.wait()
	out.Mode, out.Size = 0o755, uint64(len(p.text))
	return 0
}

func (p *program) Read(_ context.Context, _ fs.FileHandle, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	p.disk.wait()
	end := min(off+int64(len(dest)), int64(len(p.text)))
	return fuse.ReadResultData(p.text[min(off, end):end]), 0
}

func diskMain(dir string) {
	d := &disk{}
	options := fuse.MountOptions{AllowOther: true, DirectMount: true, FsName: "hangtest"}
	if _, err := fs.Mount(dir, d, &fs.Options{MountOptions: options}); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println("mounted")
	_, _ = os.Stdin.Read(make([]byte, 1))
	d.hangs.Store(true)
	fmt.Println("hangs")
	select {}
}

// mountedDisk is the file system as the test sees it.
type mountedDisk struct {
	program string // its file
	in      io.Writer
	out     *bufio.Reader
}

// mount starts a disk that is taken away at the end of the test.
func mount(t *testing.T) *mountedDisk {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), diskEnv+"="+dir)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // processes that wait for the disk now get an error
		_ = unix.Unmount(dir, unix.MNT_DETACH)
		_ = cmd.Wait()
	})
	m := &mountedDisk{program: filepath.Join(dir, "program"), in: in, out: bufio.NewReader(out)}
	if line := m.readLine(t); line != "mounted\n" {
		privilege.Missing(t, fmt.Sprintf("a FUSE file system, but the disk said %q", line))
	}
	return m
}

func (m *mountedDisk) readLine(t *testing.T) string {
	t.Helper()
	line, _ := m.out.ReadString('\n') // empty if it has exited
	return line
}

// hang makes every access that is not served from memory block forever.
func (m *mountedDisk) hang(t *testing.T) {
	t.Helper()
	if _, err := m.in.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	if line := m.readLine(t); line != "hangs\n" {
		t.Fatalf("the disk said %q", line)
	}
}
