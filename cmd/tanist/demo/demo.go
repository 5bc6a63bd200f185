package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/localcluster"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Options configure a run of the demo.
type Options struct {
	Once    bool      // exit after the scenario instead of running until ctx ends
	Keep    bool      // leave the folder behind
	Out     io.Writer // receives the narration
	Tanist  string    // the agent's program
	Command string    // how the user calls the operator's tool: "bin/tanistctl"
}

// demo is one run.
type demo struct {
	Options
	folder string
	hosts  localcluster.Hosts
	view   *view
	client *restclient.Client
}

// Run runs the demo scenario. It returns an error if a step did not succeed; by then everything has
// been stopped.
func Run(ctx context.Context, o Options) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	o.Out = cancelingWriter{o.Out, cancel}
	d := &demo{Options: o}
	if d.folder, err = os.MkdirTemp("", "tanist-demo-"); err != nil {
		return fmt.Errorf("create the directory: %w", err)
	}
	d.printf("All files of this demo, including the logs, are in %s.", d.folder)
	if d.client, err = restclient.New(restclient.Options{}); err != nil {
		return err
	}
	defer func() {
		failed := err != nil && ctx.Err() == nil
		if err != nil && !failed {
			err = fmt.Errorf("the demo was interrupted: %w", context.Cause(ctx))
		}
		d.printf("\nStopping everything ...")
		if err := d.hosts.Stop(); err != nil {
			d.printf("%v", err)
		}
		err = errors.Join(err, d.cleanUp(failed))
	}()
	if err := d.setUp(); err != nil {
		return err
	}
	return d.runScenario(ctx)
}

// cancelingWriter cancels the demo when its output can no longer be written.
type cancelingWriter struct {
	to  io.Writer
	end context.CancelCauseFunc
}

func (o cancelingWriter) Write(p []byte) (int, error) {
	n, err := o.to.Write(p)
	if err != nil {
		o.end(err)
	}
	return n, err
}

// cleanUp removes the folder (some hundred MB), unless the demo failed or the user wants to keep
// it.
func (d *demo) cleanUp(failed bool) error {
	if d.Keep || failed {
		d.printf("All processes have stopped. The directory is kept: %s", d.folder)
		return nil
	}
	if err := os.RemoveAll(d.folder); err != nil {
		return fmt.Errorf("remove the directory: %w", err)
	}
	d.printf("All processes have stopped, and the directory is removed. (--keep keeps it.)")
	return nil
}

// stepTimeout limits each step of the scenario. A step normally takes far less.
const stepTimeout = 90 * time.Second

// runScenario runs the steps of the demo.
func (d *demo) runScenario(ctx context.Context) error {
	start := time.Now()
	d.printf("Three agents start, on three \"hosts\" that are directories and ports here. No data yet.")
	for _, h := range d.hosts {
		if err := h.Start(); err != nil {
			return err
		}
	}
	defer d.view.close()
	if err := d.awaitState(ctx, "three members that stream", d.view.healthy(len(d.hosts))); err != nil {
		return err
	}
	d.printf("Three empty hosts became a cluster in %s.", since(start))
	d.printf("Each agent has a status page. Watch this one: http://%s/ui", d.otherHost(d.host(d.view.leader())).REST)

	w, err := startWriter(ctx, d.hosts)
	if err != nil {
		return err
	}
	defer w.stop()
	if err := d.loseLeader(ctx, w); err != nil {
		return err
	}
	if err := d.switchOver(ctx, w); err != nil {
		return err
	}
	if err := d.reportRows(ctx, w); err != nil {
		return err
	}
	if d.Once {
		return nil
	}
	d.printf("%s\nThe cluster is yours until Ctrl-C.", d.suggestedCommands())
	return d.follow(ctx)
}

// loseLeader kills the leader's host, shows who takes over and why, and brings the host back.
func (d *demo) loseLeader(ctx context.Context, w *writer) error {
	old := d.host(d.view.leader())
	lost := time.Now()
	d.printf("\nA writer inserts rows. Now the host of %s is lost:\n"+
		"its agent, etcd member and PostgreSQL are killed.", old.Name)
	w.reset()
	if err := old.Kill(); err != nil {
		return err
	}
	if err := d.awaitState(ctx, "another leader", d.view.leaderOtherThan(old.Name)); err != nil {
		return err
	}
	leader := d.host(d.view.leader())
	d.explain(ctx, leader, old, lost)
	if err := w.awaitWrites(ctx, lost, stepTimeout); err != nil {
		return err
	}
	d.printf("Writes were unavailable for %s.", round(w.outage()))

	d.printf("\nThe host of %s comes back.", old.Name)
	if err := old.Start(); err != nil {
		return err
	}
	return d.awaitState(ctx, "three members that stream", d.view.healthy(len(d.hosts)))
}

// switchOver makes a planned switchover to another member.
func (d *demo) switchOver(ctx context.Context, w *writer) error {
	from := d.host(d.view.leader())
	to := d.otherHost(from)
	d.printf("\nA planned switchover:\n  tanistctl switchover --leader %s --candidate %s --force", from.Name, to.Name)
	w.reset()
	asked := time.Now()
	request := restclient.HandoverRequest{Leader: from.Name, Candidate: to.Name}
	answer, err := d.client.Switchover(ctx, from.APIURL(), request)
	if err != nil {
		return fmt.Errorf("ask for the switchover: %w", err)
	}
	d.printf("%s answers: %s", from.Name, answer.Body)
	if err := w.awaitWrites(ctx, asked, stepTimeout); err != nil {
		return err
	}
	if err := d.awaitState(ctx, "three members that stream", d.view.healthy(len(d.hosts))); err != nil {
		return err
	}
	d.printf("Writes were unavailable for %s.\n", round(w.outage()))
	return nil
}

// explain prints the decisions that the new leader has made since the old one was lost.
func (d *demo) explain(ctx context.Context, leader, old *host, lost time.Time) {
	d.printf("Why %s? The leader lease of %s had expired (%s here; 30 s is usual. It starts\n"+
		"again if the lost host was also etcd's leader.) `tanistctl explain` says what %s decided:",
		leader.Name, old.Name, ttl, leader.Name)
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	x, err := d.client.Explain(ctx, leader.APIURL())
	if err != nil {
		d.printf("  it does not answer: %v", err)
		return
	}
	for _, e := range x.Events {
		section, _, _ := strings.Cut(string(e.Rule), ".")
		if e.At.After(lost) && (section == "vacant" || section == "leader") {
			d.printf("%7.1f s  %s (%s)", e.At.Sub(lost).Seconds(), e.Sentence, e.Rule)
		}
	}
}

// reportRows prints how many acknowledged rows are missing.
func (d *demo) reportRows(ctx context.Context, w *writer) error {
	acknowledged, missing, err := w.check(ctx)
	if err != nil {
		return err
	}
	d.printf("%d rows were acknowledged, %d of them are missing (replication is asynchronous here).",
		acknowledged, missing)
	return nil
}

// awaitState waits until reached returns true. It prints the changes meanwhile, and the table at
// the end.
func (d *demo) awaitState(ctx context.Context, what string, reached func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for {
		if err := d.view.refresh(ctx); err == nil && reached() {
			return d.view.print()
		}
		select {
		case <-d.view.settled():
			d.view.printChanges()
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w; the agents' logs are in %s", what, context.Cause(ctx), d.folder)
		case h := <-d.exitedAgent():
			return fmt.Errorf("wait for %s: the agent of %s has exited; its log is %s", what, h.Name, h.LogFile())
		case <-d.view.changed():
		}
	}
}

// restartDelay is how long an agent that the user has killed stays down. It is longer than the
// lease, so that another member becomes the leader.
const restartDelay = 10 * time.Second

// follow prints the table whenever it has changed, and starts agents again that the user has
// killed, until ctx ends.
func (d *demo) follow(ctx context.Context) error {
	again := make(chan *host, len(d.hosts))
	for {
		_ = d.view.refresh(ctx) // if the store is unreachable, print nothing and retry
		select {
		case <-ctx.Done():
			return nil
		case h := <-d.exitedAgent():
			h.IsDown = true
			d.printf("The agent of %s has exited. Its guard stops PostgreSQL before the leader lease expires.\n"+
				"In %s the agent is started again, as systemd would.", h.Name, restartDelay)
			time.AfterFunc(restartDelay, func() { again <- h })
		case h := <-again:
			if err := h.Start(); err != nil {
				return err
			}
			d.printf("The agent of %s runs again.", h.Name)
		case <-d.view.settled():
			if err := d.view.print(); err != nil {
				return err
			}
		case <-d.view.changed():
		case <-time.After(time.Second): // the store does not report that an agent has exited
		}
	}
}

// exitedAgent returns a channel with the first host whose agent has exited without the demo killing
// it. It returns nil if there is none.
func (d *demo) exitedAgent() <-chan *host {
	h := d.hosts.Exited()
	if h == nil {
		return nil
	}
	c := make(chan *host, 1)
	c <- h
	return c
}

func (d *demo) host(name string) *host { return cmp.Or(d.hosts.Named(name), d.hosts[0]) }

func (d *demo) otherHost(than *host) *host {
	for _, h := range d.hosts {
		if h != than {
			return h
		}
	}
	return nil
}

// suggestedCommands lists what the user may try. One kills the leader's agent, so the others use
// another member.
func (d *demo) suggestedCommands() string {
	leader := d.host(d.view.leader())
	standby := d.otherHost(leader)
	return fmt.Sprintf(`The status page: http://%[3]s/ui

Try, in another terminal:
  export PATRONICTL_CONFIG_FILE=%[2]s
  %[1]s list
  %[1]s explain
  %[1]s switchover --force
  curl -s http://%[3]s/cluster
  %[4]s
  kill -9 %[5]d   # the agent of %[6]s alone; the demo starts it again after %[7]s`,
		d.Command, standby.ConfigFile(), standby.REST, d.psqlCommand(), leader.PID, leader.Name, restartDelay)
}

func (d *demo) printf(format string, args ...any) { fmt.Fprintf(d.Out, format+"\n", args...) }

func since(t time.Time) time.Duration { return round(time.Since(t)) }

func round(d time.Duration) time.Duration { return d.Round(10 * time.Millisecond) }

// path is a file of the demo.
func (d *demo) path(elements ...string) string {
	return filepath.Join(append([]string{d.folder}, elements...)...)
}
