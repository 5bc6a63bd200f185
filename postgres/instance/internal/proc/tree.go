package proc

import "golang.org/x/sys/unix"

// KillTree ends a child of this process, which leads a process group, with that group and all that
// it has started. Some programs leave the group, as timeout(1) does and shells with job control.
func KillTree(child int) {
	tree := map[int]bool{child: true}
	_ = unix.Kill(child, unix.SIGSTOP) // what is stopped starts no more
	for grown := true; grown; {
		grown = false
		pids, err := All()
		if err != nil {
			break
		}
		for _, pid := range pids {
			if tree[pid] {
				continue
			}
			if p, err := Read(pid); err == nil && tree[p.Parent] {
				tree[pid], grown = true, true
				_ = unix.Kill(pid, unix.SIGSTOP)
			}
		}
	}
	delete(tree, child) // it goes last: until then nobody else has its pid
	for pid := range tree {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
	_ = unix.Kill(-child, unix.SIGKILL)
}
