package types_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"clusd/resmon/types"
)

// listener records progress reports.
type listener struct {
	types.Env
	said []string
}

func (l *listener) Progress(text string) { l.said = append(l.said, text) }

// KeepOn reports progress until the step ends.
func TestKeepOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &listener{}
		for _, lasts := range []time.Duration{12 * time.Second, time.Minute} {
			l.said = nil
			end := types.KeepOn(t.Context(), l, "checking", 10*time.Second)
			time.Sleep(lasts)
			end()
			time.Sleep(time.Minute)
			if want := []string{"checking", "checking, for 5s", "checking, for 10s"}; !slices.Equal(l.said, want) {
				t.Errorf("said %q, want %q", l.said, want)
			}
		}
	})
}

// Sooner leaves 10% of the time, and at most 5 s, to report a timeout.
func TestSooner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct{ time, margin time.Duration }{{5 * time.Minute, 5 * time.Second}, {3 * time.Second, 300 * time.Millisecond}} {
			ctx, cancel := context.WithTimeout(t.Context(), c.time)
			defer cancel()
			late := errors.New("late")
			early, end := types.Sooner(ctx, late)
			defer end()
			begun := time.Now()
			<-early.Done()
			if took := time.Since(begun); took != c.time-c.margin || !errors.Is(context.Cause(early), late) {
				t.Errorf("of %s it ends after %s: %v", c.time, took, context.Cause(early))
			}
		}
		ctx, end := types.Sooner(t.Context(), nil)
		defer end()
		if _, ok := ctx.Deadline(); ok {
			t.Error("it has a deadline")
		}
	})
}
