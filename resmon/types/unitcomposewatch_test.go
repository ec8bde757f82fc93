package types

import (
	"testing"
	"time"

	"clusd/internal/host/docker"
)

func TestJudgeExits(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(1000+seconds, 0) }
	for name, test := range map[string]struct {
		container        docker.Container
		trouble, failure bool
	}{
		"crashed":            {docker.Container{Status: 1, Started: at(1), Finished: at(61)}, false, true},
		"adopted":            {docker.Container{Status: 1, Started: at(-100), Finished: at(6)}, false, true},
		"never worked":       {docker.Container{Status: 1, Started: at(1), Finished: at(2)}, true, false},
		"finished job":       {docker.Container{Started: at(1), Finished: at(600)}, false, false},
		"of an earlier run":  {docker.Container{Status: 137, Started: at(-900), Finished: at(1)}, false, false},
		"Docker restarts it": {docker.Container{Running: true, Status: 1, Started: at(1), Finished: at(600)}, false, false},
	} {
		trouble, failure := judgeExits([]docker.Container{test.container}, at(0), at(5))
		if (trouble.Kind != "") != test.trouble || (failure != nil) != test.failure {
			t.Errorf("%s: got %+v and %v", name, trouble, failure)
		}
	}
}
