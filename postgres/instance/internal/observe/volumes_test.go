package observe

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func TestVolumeThatHangsKeepsTheLastResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c volumeCheck
		start := func(f func(context.Context)) { go f(t.Context()) }
		missing, answers, hung := errors.New("missing"), make(chan error), 0
		if err := c.run(start, func() error { return missing }); err != missing {
			t.Fatalf("the first check: %v", err)
		}
		for range 2 {
			if err := c.run(start, func() error { hung++; return <-answers }); err != missing {
				t.Errorf("while the volume hangs: %v", err)
			}
		}
		answers <- missing
		synctest.Wait()
		if err := c.run(start, func() error { return nil }); err != nil || hung != 1 {
			t.Errorf("after %d checks that hung: %v", hung, err)
		}
	})
}
