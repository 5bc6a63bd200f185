package route

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/cluster/restapi"
)

func primaryLine(scope, name string, timeline uint32, members map[string]string) restapi.RouteLine {
	route := restapi.Route{State: restapi.RoutePrimary, Timeline: timeline, ConnURL: "postgres://" + name}
	return restapi.RouteLine{Route: route, Scope: scope, Name: name, Members: members}
}

func TestAddedMembersAreFollowed(t *testing.T) {
	urlA, a := newMember(t)
	urlB, b := newMember(t)
	urlC, c := newMember(t)
	p := follow(t, Config{Members: []string{urlA}, Username: "u", Password: "p"})
	receive(t, a).lines <- primaryLine("main", "a", 1, map[string]string{"a": urlA, "b": urlB + "/patroni"})
	p.want("use a:5432")
	second := receive(t, b)
	if _, password, _ := second.r.BasicAuth(); password != "p" || !second.r.URL.Query().Has("drain") {
		t.Errorf("b would not wait for this router: %s", second.r.URL)
	}
	second.lines <- primaryLine("main", "b", 2, map[string]string{"b": urlB + "/patroni", "c": urlC})
	p.want("use b:5432")
	for _, stranger := range [][2]string{{"other", "c"}, {"main", "d"}, {"", ""}} {
		s := receive(t, c)
		s.lines <- primaryLine(stranger[0], stranger[1], 9, nil)
		receive(t, s.closed)
	}
	receive(t, c).lines <- primaryLine("main", "c", 3, nil)
	p.want("use c:5432")
}

// noNetwork fails each request.
type noNetwork struct{}

func (noNetwork) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("no network")
}

func TestRosterForgets(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cfg := &Config{Members: []string{"https://a", "https://alias-of-b"}, Logger: slog.New(slog.DiscardHandler)}
	ro := startRoster(ctx, cfg, &http.Client{Transport: noNetwork{}})
	defer ro.streams.Wait()
	defer cancel()
	now := time.Now()
	var inUse *memberStream
	hear := func(after time.Duration, name, listed, want string) {
		t.Helper()
		r := report{member: &memberStream{url: &url.URL{Scheme: "https"}}, name: name, members: map[string]string{}}
		for u := range strings.FieldsSeq(listed) {
			r.members[u[len(u)-1:]] = u
		}
		now = now.Add(after)
		ro.update(ctx, now, r, inUse)
		var followed []string
		for l, m := range ro.learned {
			if m.stream != nil {
				followed = append(followed, l.name)
			}
		}
		if slices.Sort(followed); strings.Join(followed, " ") != want {
			t.Fatalf("%s lists %s: following %v, want %s", name, listed, followed, want)
		}
	}
	const all = "https://a https://b https://c http://d ftp://e"
	hear(0, "a", all, "b c d")
	if u := ro.learned[listing{name: "d", apiURL: "http://d"}].stream.url; u.Scheme != "https" {
		t.Errorf("the password goes to %s", u)
	}
	hear(time.Second, "b", all, "c d") // it answers at the configured URL
	hear(forgetAfter, "b", "https://b", "c d")
	inUse = ro.learned[listing{name: "c", apiURL: "https://c"}].stream
	hear(time.Second, "b", "https://b", "c")
	inUse = nil
	hear(time.Second, "b", "https://b", "")
}
