package condition

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/api/health"
)

// Each step is a failure (f), a success (s) or nothing (.), and 4 s pass after it. want has an X
// where the task is listed after those 4 s.
func TestWhenATaskIsListed(t *testing.T) {
	for name, c := range map[string]struct {
		spec        Spec
		steps, want string
	}{
		"after the delay":        {Spec{}, "f..fs", "--XX-"},
		"a success starts again": {Spec{}, "ffsffs", "------"},
		"at once":                {Spec{Delay: AtOnce}, ".fs", "-X-"},
		"after enough failures":  {Spec{Times: 2}, "f...fsf...", "----X-----"},
		"while it is silent":     {Spec{Within: 9 * time.Second}, "...s..", "--X--X"},
		"until it expires":       {Spec{Delay: AtOnce, Times: 2, Expires: 9 * time.Second}, "f..ff..", "----XX-"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r Registry
			r.Register(c.spec)
			got := ""
			for _, step := range c.steps {
				if err, reports := map[rune]error{'f': errors.New("failed"), 's': nil}[step]; reports {
					r.Report(c.spec, err)
				}
				time.Sleep(4 * time.Second)
				got += string("-X"[len(r.List())])
			}
			if got != c.want {
				t.Errorf("%s: %s gives %s, want %s", name, c.steps, got, c.want)
			}
		})
	}
}

func TestRemoval(t *testing.T) {
	var r Registry
	spec := Spec{Delay: AtOnce}
	old := r.Register(spec)
	old.Close()
	task := r.Register(spec)
	task.Report(errors.New("failed"))
	old.Close()
	remove := r.AddSource(func() []health.Condition { return []health.Condition{{Kind: health.PacketLoss}} })
	if list := r.List(); len(list) != 2 || list[1] != (health.Condition{Kind: health.TaskFailing, Cause: "failed"}) {
		t.Errorf("with a task and a source: %v", list)
	}
	task.Close()
	if remove(); r.List() != nil {
		t.Errorf("without them: %v", r.List())
	}
}
