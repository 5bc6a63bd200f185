package guard

import "github.com/tanist-ha/tanist/ha/guard/internal/guardproc"

// Main must be the first line of a program's main: it runs the guard process or the start shim, if
// this process was started as one, and does not return then.
//
// (Package initialisation has usually done so already, before the program's other packages took
// memory. Main makes it certain, and visible to a reader.)
func Main() { guardproc.Enter() }

// Command returns the program and its whole argument vector (args[0] included, as os.StartProcess
// takes it) that waits on file 3 for one byte and then executes argv, whose first word is a path,
// under the same pid. At end of file it exits without doing so.
func (g *Guard) Command(argv []string) (path string, args []string) {
	return g.cfg.Executable, append([]string{guardproc.ShimTitle}, argv...)
}
