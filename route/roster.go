package route

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// forgetAfter is how long a learned member is tried after it was last listed or heard.
const forgetAfter = time.Minute

// roster keeps a stream to each configured member, and to each further one that a member lists. The
// follower's goroutine owns it.
type roster struct {
	cfg     *Config
	client  *http.Client
	reports chan report
	streams sync.WaitGroup

	configuredURLs map[string]bool
	heardAt        map[string]time.Time // by name, the last line from a configured URL
	learned        map[listing]*learnedMember
}

// listing is a member as another one names it.
type listing struct{ scope, name, apiURL string }

type learnedMember struct {
	stream *memberStream // nil if its URL cannot be used
	stop   context.CancelFunc
	seenAt time.Time
}

// startRoster opens the streams to the configured members. They end with ctx.
func startRoster(ctx context.Context, cfg *Config, client *http.Client) *roster {
	ro := &roster{
		cfg: cfg, client: client, reports: make(chan report),
		configuredURLs: map[string]bool{}, heardAt: map[string]time.Time{}, learned: map[listing]*learnedMember{},
	}
	for _, member := range cfg.Members {
		u, _ := streamURL(member) // it was validated
		ro.configuredURLs[u.String()] = true
		ro.open(ctx, u, nil)
	}
	return ro
}

func (ro *roster) open(ctx context.Context, u *url.URL, listed *listing) *memberStream {
	m := &memberStream{cfg: ro.cfg, client: ro.client, url: u, listed: listed, reports: ro.reports}
	if ro.cfg.withholdsPassword(u) {
		ro.cfg.Logger.Warn("this member gets no password, as it would be sent in clear text, so it does not wait "+
			"for this router before a planned stop (hint: use an https URL, or remove the CA)", "member", u.Host)
	}
	ro.streams.Go(func() { m.run(ctx) })
	return m
}

// update opens and closes streams by what r lists. It keeps inUse open. Members are forgotten only
// here, so none is while all are silent.
func (ro *roster) update(ctx context.Context, now time.Time, r report, inUse *memberStream) {
	if r.member.listed == nil {
		ro.heardAt[r.name] = now
	} else if m := ro.learned[*r.member.listed]; m != nil {
		m.seenAt = now
	}
	// The configuration may have another URL for a member than its api_url.
	isConfigured := func(name string) bool { return now.Sub(ro.heardAt[name]) < silenceLimit }
	for name, apiURL := range r.members {
		l := listing{r.scope, name, apiURL}
		if m := ro.learned[l]; m != nil {
			m.seenAt = now
		} else if !isConfigured(name) {
			ro.learn(ctx, now, l, r.member.url)
		}
	}
	for l, m := range ro.learned {
		isGone := now.Sub(m.seenAt) > forgetAfter
		if !isGone && !isConfigured(l.name) || m.stream != nil && m.stream == inUse {
			continue
		}
		if isGone {
			ro.cfg.Logger.Info("a member has left the cluster", "name", l.name)
		}
		m.stop()
		delete(ro.learned, l)
	}
}

// learn follows a member that the one at source has listed. It keeps the scheme of source: the
// password and the certificates are meant for that one.
func (ro *roster) learn(ctx context.Context, now time.Time, l listing, source *url.URL) {
	m := &learnedMember{seenAt: now, stop: func() {}}
	u, err := streamURL(l.apiURL)
	if err != nil {
		ro.learned[l] = m // so that it is logged once
		ro.cfg.Logger.Error("cannot follow an additional member", "name", l.name, "error", err)
		return
	}
	if u.Scheme = source.Scheme; ro.configuredURLs[u.String()] {
		return
	}
	ro.cfg.Logger.Info("following an additional member", "name", l.name, "member", u.Host)
	ctx, m.stop = context.WithCancel(ctx)
	ro.learned[l], m.stream = m, ro.open(ctx, u, &l)
}
