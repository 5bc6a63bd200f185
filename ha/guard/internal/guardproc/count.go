package guardproc

import "golang.org/x/sys/unix"

// CountVariable is the environment variable with the path of the file in which a guard counts its
// stops of the server, for the next agent.
const CountVariable = "GUARD_COUNT_FILE"

// countStop makes the file one byte longer, which takes no space on a full disk. It is called when
// the server is gone, so a disk that hangs delays nothing but the guard's exit.
func countStop(file string) {
	fd, err := unix.Open(file, unix.O_WRONLY|unix.O_CREAT|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return // there is no such variable, or nobody left to tell
	}
	var st unix.Stat_t
	if unix.Fstat(fd, &st) == nil {
		_ = unix.Ftruncate(fd, st.Size+1)
	}
	closeFile(fd)
}
