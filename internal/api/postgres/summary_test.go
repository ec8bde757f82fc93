package postgres

import (
	"math"
	"testing"
)

func TestSummary(t *testing.T) {
	for want, r := range map[string]Report{
		"primary":                                            {State: Primary, Strict: true},
		"primary, no synchronous standby":                    {State: Primary, Alone: true},
		"primary, commits wait for a standby":                {State: Primary, Alone: true, Strict: true},
		"primary, restart pending":                           {State: Primary, PendingRestart: true},
		"streaming, synchronous":                             {State: Streaming, Synchronous: true},
		"streaming, synchronous, 16 KiB behind":              {State: Streaming, Synchronous: true, LagBytes: 16<<10 + 5},
		"streaming, not synchronous, 1 B behind":             {State: Streaming, LagBytes: 1},
		"streaming, not synchronous, 17179869183 GiB behind": {State: Streaming, LagBytes: math.MaxUint64},
		"waiting, synchronous":                               {State: Waiting, Synchronous: true, LagBytes: 1},
		"copying: 40%":                                       {State: Copying, Detail: "40%"},
		"broken: no space [0m left":                          {State: Broken, Detail: "no\nspace\x1b[0m left"},
	} {
		if got := r.Summary(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
