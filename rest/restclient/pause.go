package restclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/internal/isotime"
)

// Pause switches maintenance mode on, which disables automatic failover. The pause ends by itself
// at until. If until is zero, it lasts until Resume. If the cluster is already paused, only the end
// changes.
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
// The member confirms it with the tag ha.PausedTag. A leader keeps leading until it hands over.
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

// changePause sets the pause. It is idempotent, so it is safe if two members get the request.
func (o *Operator) changePause(ctx context.Context, pause, until any) error {
	return o.tryEachMember(ctx, func(apiURL string) error { return o.changePauseAt(ctx, apiURL, pause, until) })
}

// Configure merges patch into the dynamic configuration: nil values remove keys.
func (o *Operator) Configure(ctx context.Context, patch map[string]any) error {
	return o.tryEachMember(ctx, func(apiURL string) error {
		_, err := messageOrRefusal(o.do(ctx, http.MethodPatch, apiURL, "/config", patch))
		return err
	})
}

// tryEachMember asks each member in turn, until one has done it or refuses.
func (o *Operator) tryEachMember(ctx context.Context, ask func(apiURL string) error) error {
	if len(o.apiURLs) == 0 {
		return errNoAPIURL
	}
	var errs []error
	for _, apiURL := range o.apiURLs {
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
	text, err := messageOrRefusal(a, err)
	if err != nil {
		// Not wrapped, so that it is not a Refusal: another member may know the configuration.
		return fmt.Errorf("read the dynamic configuration: %v", err)
	}
	var now struct {
		Tanist map[string]any `json:"tanist"`
	}
	if err := json.Unmarshal([]byte(text), &now); err != nil {
		return fmt.Errorf("read the dynamic configuration: %w", err)
	}
	patch := map[string]any{"pause": pause}
	// Remove pause_until only if it exists. Otherwise the merge would store the null.
	if _, ends := now.Tanist["pause_until"]; ends || until != nil {
		patch["tanist"] = map[string]any{"pause_until": until}
		if until == nil && len(now.Tanist) == 1 {
			patch["tanist"] = nil
		}
	}
	_, err = messageOrRefusal(o.do(ctx, http.MethodPatch, apiURL, "/config", patch))
	return err
}
