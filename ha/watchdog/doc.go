// Package watchdog is the last line of defence for a primary: a device that resets the whole
// machine unless it is kept alive. It implements ha.Watchdog.
//
// An agent respects its lease, and a guard process stops the server if the agent cannot. But the
// whole machine may freeze, or something may block both of them and leave the server running. Only
// hardware, or the kernel, can end that:
//
//	activated before the server becomes writable
//	      | kept alive by each confirmed renewal of the leader key, and by nothing else
//	      v
//	no renewal: the machine is reset, before another node can lead
//
// Package ha decides all of this; this package only talks to the device. It knows two drivers:
//
//   - "default" is the kernel's watchdog interface, /dev/watchdog: hardware of server boards, or
//     the module softdog. Opening the device starts it. Its timeout is set with WDIOC_SETTIMEOUT,
//     and read back with WDIOC_GETTIMEOUT, because a device may round it or have a fixed one.
//     Each write restarts the countdown. WDIOS_DISABLECARD and the letter V, written before
//     closing ("magic close"), stop it. All of this is tried regardless of the capabilities that
//     the driver reports, because the IPMI driver reports none. A device that was loaded with
//     nowayout runs until the machine is reset, or until the next agent keeps it alive.
//   - "testing" writes the same commands to a named pipe, in the format of Patroni's test driver:
//     "Ctimeout=25" and a newline to set the timeout, "1" to keep alive, "V" to stop. An agent
//     that dies closes the pipe without V.
//
// What happens when an agent dies suddenly, and its device is closed, depends on the driver: with
// magic close (softdog, iTCO_wdt, IPMI and most others) the device keeps counting and resets the
// machine unless the next agent opens it in time; without, it stops, and helps against a frozen
// machine only. The next agent opens it for a primary whose leader key it has renewed, or if
// [Watchdog.IsRunning] shows that it was left running.
//
// The agent's user must be allowed to write to the device. Only one process can have it open:
// systemd's RuntimeWatchdogSec and the watchdog daemon must leave it alone.
package watchdog
