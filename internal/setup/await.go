package setup

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/rest/restclient"
)

const (
	hostsForFailover = 3
	pollInterval     = time.Second
	// patience is how long the command waits while the agent has no task, such as a clone.
	patience = 3 * time.Minute
	// failuresToGiveUp is how many clones or starts of the agent may fail while the command waits.
	failuresToGiveUp = 2
)

// start starts the service, and returns when the member works.
func (h *host) start(ctx context.Context, cfg *config.Config) error {
	c, err := connect(cfg)
	if err != nil {
		return err
	}
	defer c.close()
	if err := h.service.enable(ctx); err != nil {
		return err
	}
	h.printf("started %s", unit)
	w := watcher{cfg: cfg, connection: c, cloneFailures: -1}
	if h.fill != nil {
		if err := h.fill(ctx, &w); err != nil {
			return err
		}
	} else if !cfg.Witness {
		err = h.await(ctx, w.server)
	}
	if err == nil {
		err = h.await(ctx, w.etcdMember)
	}
	if err != nil {
		return hinted.Wrap(err, "the agent keeps trying, and its log is in: journalctl -u tanist; "+
			"repeat the command to watch it, which needs no token")
	}
	h.printf("%s %s in cluster %s", cfg.Name, w.role(), cfg.Scope)
	if w.hosts < hostsForFailover {
		h.printf("There is no automatic failover until the cluster has three hosts. The third may be a witness.")
	}
	if cfg.Witness {
		return nil
	}
	if h.reportOtherStarters("/", cfg); h.command != "join" {
		return nil
	}
	return h.check(ctx, c.cluster, cfg.Name)
}

// observation is one look at the member.
type observation struct {
	isDone bool
	isBusy bool // it is working on a task that may take hours
	text   string
}

// await shows what look sees, until that is done or fails, or nothing happens any more.
func (h *host) await(ctx context.Context, look func(context.Context) (observation, error)) error {
	show, restarts, busyAt := h.newProgress(), h.service.restarts(ctx), time.Now()
	for {
		if err := pause(ctx); err != nil {
			return err
		}
		short, cancel := context.WithTimeout(ctx, 10*time.Second)
		o, err := look(short)
		cancel()
		switch {
		case o.isDone, err != nil:
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case h.service.restarts(ctx) >= restarts+failuresToGiveUp:
			return fmt.Errorf("the agent exits again and again:\n%s", lastLogLines(ctx))
		case o.isBusy:
			busyAt = time.Now()
		case time.Since(busyAt) > patience:
			return fmt.Errorf("nothing has changed for %v: %s\n%s", patience, o.text, lastLogLines(ctx))
		}
		show(o.text)
	}
}

func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(pollInterval):
		return nil
	}
}

var figures = regexp.MustCompile(`\d+`)

// newProgress returns a function that prints new texts at once, and new figures every few seconds.
func (h *host) newProgress() (show func(text string)) {
	var last string
	var shownAt time.Time
	return func(text string) {
		isNew := figures.ReplaceAllString(text, "") != figures.ReplaceAllString(last, "")
		if isNew || text != last && time.Since(shownAt) >= 5*time.Second {
			h.printf("  %s", text)
			last, shownAt = text, time.Now()
		}
	}
}

// watcher looks at this host's member.
type watcher struct {
	connection
	cfg *config.Config

	status        restclient.Status
	cloneFailures int // at the first look; -1 before it
	hosts         int // the members of etcd
}

func (w *watcher) role() string {
	switch {
	case w.cfg.Witness:
		return "is a witness"
	case w.status.Role == dcs.RolePrimary:
		return "is the primary"
	}
	return "is a streaming standby"
}

// server is done when PostgreSQL is the primary, or streams.
func (w *watcher) server(ctx context.Context) (observation, error) {
	st, err := w.rest.ForMember(w.cfg.Name).Status(ctx, w.cfg.APIURL())
	if err != nil {
		return observation{text: "waiting for the agent at " + w.cfg.RestAPI.ConnectAddress.String()}, nil
	}
	if w.status = st; w.cloneFailures < 0 {
		w.cloneFailures = st.TanistCloneFailures
	}
	if st.TanistCloneFailures >= w.cloneFailures+failuresToGiveUp {
		return observation{}, errors.New("the clone fails: " + st.TanistCloneProblem)
	}
	hasRole := st.Role == dcs.RolePrimary && st.TanistLeads || st.ReplicationState == "streaming"
	o := observation{
		isDone: st.State == dcs.StateRunning && st.TanistTask == "" && hasRole,
		isBusy: st.TanistTask != "",
		text:   st.TanistReason, // it includes the progress of a task
	}
	for _, f := range st.TanistFindings {
		if f.Kind == finding.StoreMemberDown && st.TanistNoStore {
			o.text = f.String()
		}
	}
	return o, nil
}

// etcdMember is done when the member runs in etcd, and votes if the cluster has enough hosts.
func (w *watcher) etcdMember(ctx context.Context) (observation, error) {
	const waiting = "waiting for the embedded etcd: "
	all, err := w.etcd.List(ctx)
	if err != nil {
		return observation{text: waiting + "its members do not answer; are their ports open?"}, nil
	}
	all = slices.DeleteFunc(all, func(m members.Member) bool { return m.Name == "" }) // added, but never started
	at := slices.IndexFunc(all, func(m members.Member) bool { return m.Name == w.cfg.EmbedEtcd.Name })
	members.Look(ctx, all, w.etcdTLS)
	if at < 0 || !all[at].Healthy { // the entry may be that of the member which this one replaces
		return observation{text: waiting + whyNotJoined(w.cfg.EmbedEtcd.Name, all)}, nil
	}
	votes := !all[at].Learner
	w.hosts = len(all)
	voters := slices.DeleteFunc(all, func(m members.Member) bool { return m.Learner })
	return observation{
		isDone: w.hosts < hostsForFailover || votes && len(voters) >= hostsForFailover,
		text:   waiting + "its new members have no vote yet",
	}, nil
}

// whyNotJoined says what keeps the member self out of etcd.
func whyNotJoined(self string, all []members.Member) string {
	for _, m := range all {
		if m.Name != self && !m.Learner && !m.Healthy {
			return fmt.Sprintf("it adds no member while %s is down; start that member, or if it is lost, run: "+
				"tanistctl remove-member %[1]s", m.Name)
		}
	}
	return self + " is joining it"
}
