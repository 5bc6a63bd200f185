package guard_test

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/ha/guard"
)

// The guard stops a process at its deadline, whatever the process that armed it does. (A program's
// main begins with guard.Main. Here that call is in TestMain.)
func Example() {
	clock, err := bootclock.New()
	if err != nil {
		fmt.Println(err)
		return
	}
	fence, err := guard.New(guard.Config{Boottime: clock.Boottime})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer fence.Close()

	server := exec.Command("sleep", "1000")
	if err := server.Start(); err != nil {
		fmt.Println(err)
		return
	}
	now := clock.Now()
	postmaster := identifyProcess(server.Process.Pid)
	err = fence.Arm(context.Background(), ha.FenceOrder{
		Postmaster: &postmaster,
		Fast:       now.Add(3 * time.Second),
		Quit:       now.Add(20 * time.Second),
		Kill:       now.Add(25 * time.Second),
	})
	fmt.Println("armed:", err == nil)
	fmt.Println("server:", server.Wait())
	fmt.Println("fired:", (<-fence.Lost()).Fired)
	// Output:
	// armed: true
	// server: signal: interrupt
	// fired: true
}
