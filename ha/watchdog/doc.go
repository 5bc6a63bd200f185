// Package watchdog is the last line of defence for a primary: a device that resets the whole
// machine unless somebody keeps it alive. It implements ha.Watchdog.
//
// An agent keeps to its lease, and a guard process ends the server if the agent cannot. A machine
// may freeze whole, and with it both of them; or something may hold the two and leave the server
// running. Only hardware, or the kernel, ends that:
//
//	activated before the server becomes writable
//	      | kept alive by each renewal of the leader key that the store has confirmed, and by nothing else
//	      v
//	no renewal: the machine is reset, before another node can lead
//
// Package ha decides all of this; this package only talks to the device. It knows two drivers:
//
//   - "default" is the kernel's watchdog interface, /dev/watchdog: hardware of server boards, or
//     the module softdog. Opening the device starts it. Its timeout is set with WDIOC_SETTIMEOUT,
//     and asked for with WDIOC_GETTIMEOUT, as a device may use a different timeout than it
//     was told, or have a timeout that nobody can set. WDIOC_KEEPALIVE restarts the countdown.
//     WDIOS_DISABLECARD and the letter V, written before
//     closing ("magic close"), stop it. All of this is tried, whatever the driver says that it can
//     do: that of IPMI says nothing. A device that was
//     loaded with nowayout runs until the machine is reset, or until it is kept alive by the next
//     agent.
//   - "testing" writes the same to a named pipe, in the form that Patroni's test driver has:
//     "Ctimeout=25" and a newline when the timeout is
//     set, "1" to keep alive, "V" to stop. Closing without V is what happens to an agent that dies.
//
// What happens when an agent dies suddenly, and its device is closed, depends on the driver: with
// magic close (softdog, iTCO_wdt, IPMI and most others) the device keeps counting and resets the
// machine unless the next agent opens it in time; without, it stops, and helps against a frozen
// machine only.
//
// The agent's user must be allowed to write to the device. Only one process can have it open:
// systemd's RuntimeWatchdogSec and the watchdog daemon must leave it alone.
package watchdog
