package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

const (
	// guestsVariable names the folder of a run of `make test-guests`, for its logs and its images.
	guestsVariable = "TANIST_GUESTS"
	guestFiles     = "../out/_guest" // from scripts/guest-root
	// bridgeAddress is the test's own address among the guests. They have no default route.
	bridgeAddress = "10.0.0.254"
)

// guest is a host with a kernel of its own, under QEMU. Of the host's files it sees only /srv, as
// it was before the first boot. The CPU is emulated, because KVM is often missing in a virtual
// machine, or present and broken.
type guest struct {
	*host
	qemu servertest.Process

	routes   []string // arguments of `ip route add`
	security string   // kernel options
	// hasOwnTime makes the clock count instructions while the guest is busy, so that emulation
	// causes no timeouts. It does not suit a member whose cluster extends beyond the guest.
	hasOwnTime bool
}

// guestsDir returns the folder of this run, and skips the test if there is none.
func guestsDir(t *testing.T) string {
	t.Helper()
	if os.Getenv(guestsVariable) == "" {
		t.Skip("needs QEMU, root and an idle machine: run make test-guests")
	}
	distDir(t)
	return os.Getenv(guestsVariable)
}

// newGuestHosts makes hosts with the guests' Debian. Each can run under runc, or become a guest.
func newGuestHosts(t *testing.T, names ...string) []*host {
	guestsDir(t)
	hosts := newHostsFrom(t, guestFiles+"/root", "", names...)
	shell(t, `ip link set lo up; ip link set "$2" address 52:54:00:00:00:fe; ip address add "$1/24" dev "$2"`,
		bridgeAddress, hosts[0].bridge)
	t.Cleanup(func() { shell(t, `ip link delete "$1"`, hosts[0].bridge) })
	return hosts
}

// newGuest turns a host that is off into a guest, whose disk begins as a copy of base.
func newGuest(h *host, base string) *guest {
	t := h.t
	shell(t, `ip link delete "$1"; ip tuntap add "$1" mode tap; ip link set "$1" up master "$2"
		format=raw; [[ $3 != *.qcow2 ]] || format=qcow2
		qemu-img create -q -f qcow2 -F $format -b "$(realpath "$3")" "$4/disk.qcow2"
		cp -r testdata/guests/. "$4/root/etc/hosts" "$4/root/srv"`, h.id, h.bridge, base, h.dir)
	h.ssh = []string{"-F", "testdata/guests/ssh_config", "-i", guestFiles + "/key", "-S", h.dir + "/ssh", h.address}
	g := &guest{host: h, security: "lsm=capability audit=0"}
	t.Cleanup(func() {
		if g.isOn() {
			g.keep("journal", "journalctl -o short-precise")
		}
		g.cutPower()
	})
	return g
}

// forEmulation is kernel options that save time. Without address randomization, QEMU reuses the
// code that it has translated. With precise timers, Go's runtime would sleep for microseconds, and
// spend a third of the CPU on waking up.
const forEmulation = "norandmaps highres=off mitigations=off init_on_alloc=0 transparent_hugepage=never " +
	"cryptomgr.notests nosoftlockup no_timer_check tsc=reliable fsck.mode=skip " +
	"systemd.ssh_auto=no systemd.default_timeout_start_sec=600"

// powerOn starts QEMU, which exits when the guest is reset.
func (g *guest) powerOn() {
	network := "link set eth0 up\naddress add " + g.address + "/24 dev eth0\n"
	for _, route := range g.routes {
		network += "route add " + route + "\n"
	}
	g.write("/srv/network/"+g.name, network)
	shell(g.t, `[ -e "$1/srv" ] || mkfs.ext4 -q -d "$1/root/srv" "$1/srv" 1G`, g.dir)
	args := strings.Fields(`qemu-system-x86_64 -accel tcg -cpu Nehalem -m 2G -nodefaults -no-reboot
		-display none -serial stdio -device i6300esb -device virtio-rng-pci
		-kernel root/vmlinuz -initrd root/initrd.img
		-drive file=disk.qcow2,if=virtio,cache=unsafe -drive file=srv,format=raw,if=virtio,readonly=on
		-netdev tap,id=net,script=no,downscript=no,ifname=` + g.id + `
		-device virtio-net-pci,netdev=net,romfile=,mac=52:54:00:00:00:0` + g.number())
	if g.hasOwnTime {
		args = append(args, "-icount", "shift=0")
	}
	args = append(args, "-append", fmt.Sprintf("root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 %s %s "+
		"systemd.hostname=%s systemd.machine_id=%032s", forEmulation, g.security, g.name, g.number()))
	g.qemu = servertest.Process{Program: "QEMU", Args: args, LogFile: g.dir + "/log"}
	must(g.t, g.qemu.Start())
}

// number is the last part of the guest's address.
func (g *guest) number() string { return filepath.Ext(g.address)[1:] }

func (g *guest) awaitBoot() {
	g.t.Helper()
	g.await("it has booted", "sh after-boot")
}

func (g *guest) boot() {
	g.t.Helper()
	g.powerOn()
	g.awaitBoot()
}

// await waits until a script succeeds. A reset of the guest fails the test.
func (g *guest) await(what, script string) {
	g.t.Helper()
	eventually(g.t, g.name+": "+what, func() error {
		if !g.isOn() {
			g.t.Fatalf("%s was reset while the test was waiting until %s", g.name, what)
		}
		_, err := output(g.command(script))
		return err
	})
}

func (g *guest) isOn() bool {
	select {
	case <-g.qemu.Ended():
		return false
	default:
		return g.qemu.Ended() != nil
	}
}

// cutPower loses all that the guest's kernel has not written to its disk.
func (g *guest) cutPower() {
	g.qemu.Kill()
	_ = g.controlSSH("-O", "exit").Run() // there may be no connection
}

// controlSSH returns a command for the connection that all scripts share.
func (g *guest) controlSSH(args ...string) *exec.Cmd {
	return exec.Command("ssh", append(args, g.ssh...)...)
}

// keep appends the output of a script to a file in the folder of this run.
func (g *guest) keep(name, script string) {
	name = strings.Join([]string{strings.ReplaceAll(g.t.Name(), "/", "-"), g.name, name}, "-")
	file, err := os.OpenFile(guestsDir(g.t)+"/"+name+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(g.t, err)
	defer file.Close()
	cmd := g.command(script)
	cmd.Stdout, cmd.Stderr = file, file
	if err := cmd.Run(); err != nil {
		g.t.Logf("%s is incomplete: %v", file.Name(), err)
	}
}
