package hatest

import (
	"os"
	"slices"
	"strings"
)

// pending lists the faults and judges that the rules do not survive yet. Delete a line to switch
// one on, or try it with SIM_ON=name,name or SIM_ON=all. This file goes with its last line.
var pending = []string{
	"refused-sessions",
}

var switchedOn, switchedOff = strings.Split(os.Getenv("SIM_ON"), ","), strings.Split(os.Getenv("SIM_OFF"), ",")

func isOn(name string) bool {
	return !slices.Contains(switchedOff, name) &&
		(!slices.Contains(pending, name) || slices.Contains(switchedOn, name) || switchedOn[0] == "all")
}
