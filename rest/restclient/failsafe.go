package restclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/postgres"
)

// failsafeAccepted is the exact body of a consent. Anything else is a refusal, even with 200.
const failsafeAccepted = "Accepted"

// Failsafe implements ha.Peers. A member whose connection fails is asked once more, as Patroni
// does.
func (c *Client) Failsafe(ctx context.Context, members map[string]string, ask ha.FailsafeAsk) []ha.FailsafeAnswer {
	body, err := json.Marshal(ask)
	answers := make([]ha.FailsafeAnswer, 0, len(members))
	var all sync.WaitGroup
	var mu sync.Mutex
	for name, apiURL := range members {
		all.Go(func() {
			a := ha.FailsafeAnswer{Name: name, Problem: fmt.Sprint(err)}
			if err == nil {
				a = c.ForMember(name).failsafe(ctx, name, apiURL, body)
			}
			mu.Lock()
			defer mu.Unlock()
			answers = append(answers, a)
		})
	}
	all.Wait()
	slices.SortFunc(answers, func(a, b ha.FailsafeAnswer) int { return cmp.Compare(a.Name, b.Name) })
	return answers
}

// failsafe asks one member.
func (c *Client) failsafe(ctx context.Context, name, apiURL string, body []byte) ha.FailsafeAnswer {
	answer := ha.FailsafeAnswer{Name: name}
	a, err := c.Do(ctx, http.MethodPost, apiURL, "/failsafe", body)
	if err != nil && ctx.Err() == nil {
		a, err = c.Do(ctx, http.MethodPost, apiURL, "/failsafe", body)
	}
	switch {
	case err != nil:
		answer.Problem = err.Error()
		return answer
	case a.Code != http.StatusOK || string(a.Body) != failsafeAccepted:
		answer.Problem = fmt.Sprintf("status %d: %s", a.Code, shortMessage(a.Body))
		return answer
	}
	answer.Accepted = true
	if lsn, err := strconv.ParseUint(a.Header.Get("lsn"), 10, 64); err == nil {
		answer.LSN = postgres.LSN(lsn)
	}
	if promise := a.Header.Get(restapi.PromiseHeader); promise != "" {
		seconds, err := strconv.ParseFloat(promise, 64)
		answer.Promise = time.Duration(seconds * float64(time.Second))
		if err != nil || answer.Promise <= 0 || seconds > maxPromiseSeconds {
			answer.Accepted, answer.Problem = false, "its promise cannot be read: "+promise
		}
	}
	return answer
}

// maxPromiseSeconds bounds a promise, so that arithmetic with it cannot overflow.
const maxPromiseSeconds = 1 << 30

// shortMessage extracts the message from a response, which may be an HTML page, and truncates it.
func shortMessage(body []byte) string { return truncateBody([]byte(extractMessage(body))) }
