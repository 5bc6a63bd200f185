//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Script is a set-up, and what is played on it.
type Script struct {
	Traits     []string `json:"traits"`
	Operations []string `json:"operations"` // after the start; the first is the join
}

// String is the command that plays the script.
func (s Script) String() string {
	traits := strings.Join(s.Traits, ",")
	if traits == "" {
		traits = "none"
	}
	return fmt.Sprintf("make setups TRAITS=%s OPERATIONS=%s", traits, strings.Join(s.Operations, ","))
}

// Failure is the verdict on a script that did not pass.
type Failure struct {
	Operation string `json:"operation"` // or "start"
	Point     Point  `json:"point"`
	Reason    string `json:"reason"`
}

func (f *Failure) String() string { return fmt.Sprintf("%s: %s: %s", f.Operation, f.Point, f.Reason) }

const startOperation = "start"

// Play builds the set-up, plays the operations, and returns the first failure, or nil. The logs of
// a failure are saved in the folder logs. An error means that nothing can be concluded.
func Play(ctx context.Context, m Machine, script Script, logs string) (failure *Failure, err error) {
	traits, err := TraitsNamed(script.Traits)
	if err != nil {
		return nil, err
	}
	operations, err := operationsOf(script)
	if err != nil {
		return nil, err
	}
	if err := checkPlayable(m, traits); err != nil {
		return nil, err
	}
	s := newSetup(m, traits)
	defer func(interrupted func() error) {
		if failure == nil {
			logs = ""
		}
		s.abort(nil)
		fmt.Fprintln(m.Report, s.Exempt.warnings.Report())
		err = errors.Join(err, interrupted(), s.close(logs))
	}(ctx.Err)
	ctx, s.abort = context.WithCancelCause(ctx)
	if err := s.build(ctx); err != nil {
		return nil, fmt.Errorf("build the set-up: %w", err)
	}
	if err := s.start(ctx); err != nil {
		return &Failure{startOperation, Healed, err.Error()}, nil
	}
	for _, o := range operations {
		if point, err := s.play(ctx, o); err != nil {
			return &Failure{o.Name, point, err.Error()}, nil
		}
	}
	if err := s.awaitSoundDiagnosis(ctx); err != nil {
		return &Failure{operations[len(operations)-1].Name, Answered, err.Error()}, nil
	}
	return nil, nil
}

func (s *Setup) play(ctx context.Context, o Operation) (point Point, err error) {
	for _, act := range o.turns {
		if point, err = s.playTurn(ctx, o.Name, act); err != nil {
			break
		}
	}
	return point, err
}

// playTurn runs one action, and judges the result.
func (s *Setup) playTurn(ctx context.Context, operation string, act action) (Point, error) {
	if err := s.beginTurn(); err != nil {
		return Healed, err
	}
	defer s.Turn.closeSnapshots()
	s.Turn.Operation = operation
	around := s.around
	if s.predecessor != nil && s.Turn.Number == 1 {
		around = nil // an open transaction or a failing archive would hold up the move
	}
	for _, a := range around {
		if err := RunSteps(ctx, a.before); err != nil {
			return Healed, err
		}
	}
	if err := act(s, ctx); err != nil {
		return Answered, err
	}
	var err error
	if s.Turn.Leader, err = s.awaitLeader(ctx, nil); err != nil {
		return Healed, err
	}
	for _, a := range around {
		if err := RunSteps(ctx, a.after); err != nil {
			return Healed, err
		}
	}
	return s.judge(ctx)
}
