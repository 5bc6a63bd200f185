package restclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/internal/output/isotime"
)

// Pause switches maintenance mode on: from then on there is no automatic failover. With until it
// ends by itself at that time; zero: it lasts until Resume. A pause that is on already gets the new
// end.
func (o *Operator) Pause(ctx context.Context, until time.Time) error {
	end := any(nil)
	if !until.IsZero() {
		end = isotime.Seconds(until.UTC())
	}
	return o.changePause(ctx, true, end)
}

// Resume switches maintenance mode off.
func (o *Operator) Resume(ctx context.Context) error { return o.changePause(ctx, nil, nil) }

// PauseMember leaves the server of one standby to its operator, while the others still fail over.
// The member confirms it with the tag ha.PausedTag. A leader goes on leading until it hands over.
// It returns a [*Refusal] if the change of the configuration is refused.
func (o *Operator) PauseMember(ctx context.Context, name string) error {
	return o.setPaused(ctx, name, true)
}

// ResumeMember ends the pause of one member.
func (o *Operator) ResumeMember(ctx context.Context, name string) error {
	return o.setPaused(ctx, name, nil)
}

func (o *Operator) setPaused(ctx context.Context, name string, value any) error {
	return o.Configure(ctx, map[string]any{"tanist": map[string]any{"paused_members": map[string]any{name: value}}})
}

// changePause changes the pause once, also if two members are asked.
func (o *Operator) changePause(ctx context.Context, pause, until any) error {
	return o.eachUntilDone(ctx, func(apiURL string) error { return o.changePauseAt(ctx, apiURL, pause, until) })
}

// Configure merges patch into the dynamic configuration: nil values remove keys.
func (o *Operator) Configure(ctx context.Context, patch map[string]any) error {
	return o.eachUntilDone(ctx, func(apiURL string) error {
		_, err := sentence(o.do(ctx, http.MethodPatch, apiURL, "/config", patch))
		return err
	})
}

// eachUntilDone asks each member in turn, until one has done it or refuses.
func (o *Operator) eachUntilDone(ctx context.Context, ask func(apiURL string) error) error {
	if len(o.members) == 0 {
		return errNobody
	}
	var errs []error
	for _, apiURL := range o.members {
		err := ask(apiURL)
		if no := (*Refusal)(nil); err == nil || ctx.Err() != nil || errors.As(err, &no) {
			return err
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (o *Operator) changePauseAt(ctx context.Context, apiURL string, pause, until any) error {
	a, err := o.do(ctx, http.MethodGet, apiURL, "/config", nil)
	text, err := sentence(a, err)
	if err != nil {
		return fmt.Errorf("read the dynamic configuration: %v", err) // no refusal: another member may know it
	}
	var now struct {
		Tanist map[string]any `json:"tanist"`
	}
	if err := json.Unmarshal([]byte(text), &now); err != nil {
		return fmt.Errorf("read the dynamic configuration: %w", err)
	}
	patch := map[string]any{"pause": pause}
	// An end that is not there is not removed: a merge would write the null down.
	if _, ends := now.Tanist["pause_until"]; ends || until != nil {
		patch["tanist"] = map[string]any{"pause_until": until}
		if until == nil && len(now.Tanist) == 1 {
			patch["tanist"] = nil
		}
	}
	_, err = sentence(o.do(ctx, http.MethodPatch, apiURL, "/config", patch))
	return err
}
