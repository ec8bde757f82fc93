package fileserver

import (
	"errors"
	"testing"
	"time"
)

func TestRegistrationPauses(t *testing.T) {
	var r registration
	now, refused := time.Now(), errors.New("refused")
	for i, c := range []struct {
		err  error
		want time.Duration
	}{{refused, time.Minute}, {refused, 2 * time.Minute}, {nil, 24 * time.Hour}, {refused, time.Minute}} {
		r = r.after(now, c.err)
		if got := r.due.Sub(now); got != c.want {
			t.Errorf("attempt %d is followed by a pause of %v, want %v", i, got, c.want)
		}
	}
	for range 100 {
		r = r.after(now, refused)
	}
	if r.retry != registerInterval {
		t.Errorf("the longest pause is %v", r.retry)
	}
}
