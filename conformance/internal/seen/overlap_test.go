package seen

import (
	"testing"
	"time"
)

func TestOverlaps(t *testing.T) {
	const watchPause = 100 * time.Millisecond
	answers := func(every time.Duration, values ...int) (list []Event) {
		for i, n := range values {
			begin := time.Unix(0, 0).Add(time.Duration(i) * every)
			list = append(list, Event{n, begin, begin.Add(time.Millisecond)})
		}
		return list
	}
	for name, c := range map[string]struct {
		found []error
		want  int
	}{
		"takeover":               {Overlaps(answers(watchPause, 1, 1, 0, 0), Single), 0},
		"old primary answers":    {Overlaps(answers(watchPause, 1, 0, 1), Single), 1},
		"role returns":           {Overlaps(answers(shortestAbsence, 1, 0, 1), Single), 0},
		"component shrinks":      {Overlaps(answers(watchPause, 0b111, 0b011, 0b111, 0b011), Component), 0},
		"two primary components": {Overlaps(answers(watchPause, 0b100, 0b011, 0b100), Component), 1},
	} {
		if len(c.found) != c.want {
			t.Errorf("%s: found %v, want %d", name, c.found, c.want)
		}
	}
	if OnePrimary(answers(shortestAbsence, 1, 0, 1)) == nil {
		t.Error("an old primary has answered after its successor")
	}
}
