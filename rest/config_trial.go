package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/doctor"
)

// errLockout is the error for access rules that were stored, and then undone.
var errLockout = errors.New("the new access rules do not work, so the change was undone")

// trialWriteTimeout covers a trial of access rules in which members hang.
const trialWriteTimeout = 90 * time.Second

// storeConfig replaces the dynamic configuration of c by next. Like tanistctl edit-config, it
// undoes access rules that lock a member out.
func (h *Handler) storeConfig(w http.ResponseWriter, r *http.Request, c dcs.Cluster, next []byte) error {
	var trial *doctor.LoginTrial
	if h.Doctor != nil {
		trial = h.Doctor.BeginLoginTrial(r.Context(), c, next)
	}
	if err := h.putConfigOver(r.Context(), c.Config, next); err != nil || trial == nil {
		return err
	}
	// A writer without deadlines needs none.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(trialWriteTimeout))
	ctx := context.WithoutCancel(r.Context()) // a client that gives up must not leave a lockout
	trial.AwaitApplied(ctx)
	after, broken := trial.Broken(ctx)
	if len(broken) == 0 {
		for _, reply := range after {
			if reply.Problem != "" {
				h.Logger.Warn("the new access rules were not tested on a member",
					"member", reply.Member.Name, "reason", reply.Problem)
			}
		}
		return nil
	}
	err := errLockout
	if errUndo := h.undoConfig(ctx, next, c.Config.Raw); errUndo != nil {
		// Not wrapped: the caller would take a conflict for one of the first write.
		err = errors.New("the new access rules do not work, and could not be undone (" + errUndo.Error() + ")")
	} else {
		trial.AwaitApplied(ctx)
		if _, still := trial.Broken(ctx); len(still) > 0 { // without pg_hba, a server keeps its last rules
			err, broken = errors.New("the change was undone, but these connections still fail"), still
		}
	}
	err = fmt.Errorf("%w: %s", err, strings.Join(broken, "; "))
	h.Logger.Warn("a change of the dynamic configuration has failed", "error", err, "client", r.RemoteAddr)
	return err
}

// putConfigOver writes raw if the store still has prev, which may be nil.
func (h *Handler) putConfigOver(ctx context.Context, prev *dcs.Config, raw []byte) error {
	var version dcs.Version
	if prev != nil {
		version = prev.Version
	}
	ctx, cancel := h.storeContext(ctx)
	defer cancel()
	return h.Store.PutConfig(ctx, version, raw)
}

func (h *Handler) undoConfig(ctx context.Context, written, former []byte) error {
	now, err := h.load(ctx)
	if err != nil {
		return err
	}
	if now.Config == nil || !sameJSON(now.Config.Raw, written) {
		return errors.New("somebody else has changed the dynamic configuration meanwhile")
	}
	return h.putConfigOver(ctx, now.Config, former)
}

func writeLockout(w http.ResponseWriter, err error) {
	writeErrorPage(w, http.StatusBadRequest,
		err.Error()+" (hint: tanistctl edit-config --no-login-test keeps such rules)")
}
