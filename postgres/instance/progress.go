package instance

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// repeatInterval is how long a step of a long task may be silent.
const repeatInterval = 5 * time.Second

// longTasks have steps that can take minutes without any output.
var longTasks = []postgres.TaskKind{postgres.TaskClone, postgres.TaskRewind, postgres.TaskWipe, postgres.TaskArchive}

// repeatProgress passes phases on, and repeats the last progress with its age while no other one
// comes. After stop has returned, phase is no longer called.
func repeatProgress(kind postgres.TaskKind, phase func(postgres.Phase)) (report func(postgres.Phase), stop func()) {
	if !slices.Contains(longTasks, kind) {
		return phase, func() {}
	}
	var mu sync.Mutex
	var last postgres.Phase
	var since time.Time
	var timer *time.Timer
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(repeatInterval, func() {
		mu.Lock()
		defer mu.Unlock()
		if p, ok := aged(last, time.Since(since).Round(time.Second)); ok {
			phase(p)
		}
		if last.Text != "" {
			timer.Reset(repeatInterval)
		}
	})
	report = func(p postgres.Phase) {
		mu.Lock()
		defer mu.Unlock()
		last, since = p, time.Now()
		timer.Reset(repeatInterval)
		phase(p)
	}
	return report, func() {
		mu.Lock()
		defer mu.Unlock()
		last = postgres.Phase{}
		timer.Stop()
	}
}

// aged is what to report of a phase after that time. Figures are renewed about once an interval. If
// they fail to come twice, their rate and estimate are no longer true.
func aged(p postgres.Phase, age time.Duration) (postgres.Phase, bool) {
	switch {
	case p.Text == "" || p.Progress != nil && age < 2*repeatInterval:
		return p, false
	case p.Progress == nil:
		p.Text += fmt.Sprintf(", for %s", age)
	default:
		work := strings.TrimSuffix(p.Text, p.Progress.String())
		p.Progress = &postgres.Progress{Done: p.Progress.Done, Total: p.Progress.Total}
		p.Text = fmt.Sprintf("%s%s, and no new figure for %s", work, p.Progress, age)
	}
	return p, true
}
