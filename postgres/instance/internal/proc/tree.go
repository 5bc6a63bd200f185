package proc

import "golang.org/x/sys/unix"

// KillTree kills a child that leads a process group, along with that group and all its descendants.
// Some programs leave the group, such as timeout(1) and shells with job control.
func KillTree(child int) {
	tree := map[int]bool{child: true}
	_ = unix.Kill(child, unix.SIGSTOP) // a stopped process cannot fork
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
	delete(tree, child) // it is killed last, so that its pid is not reused before
	for pid := range tree {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
	_ = unix.Kill(-child, unix.SIGKILL)
}
