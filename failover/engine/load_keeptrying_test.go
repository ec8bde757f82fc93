package engine

import (
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/failover"
)

func TestKeepTrying(t *testing.T) {
	const never, always, auto = failover.KeepTryingNever, failover.KeepTryingAlways, failover.KeepTryingAuto
	for _, c := range []struct {
		stored map[string]uint32
		want   uint32
	}{
		{nil, auto},
		{map[string]uint32{"RestartDelay": 5000, "RestartAction": 1}, auto},
		{map[string]uint32{"KeepTrying": 0}, never},
		{map[string]uint32{"RestartThreshold": 1}, never},
		{map[string]uint32{"RetryPeriodOnFailure": 3_600_000}, never},
		{map[string]uint32{"RepeatRetryOnFailure": 0}, never},
		{map[string]uint32{"KeepTrying": 1, "RestartThreshold": 5, "RetryPeriodOnFailure": 3_600_000}, always},
		{map[string]uint32{"KeepTrying": 1, "RetryPeriodOnFailure": failover.Infinite}, never},
		{map[string]uint32{"KeepTrying": 1, "RepeatRetryOnFailure": 1}, never},
	} {
		b, o := valueMap{}, &read{}
		for name, n := range c.stored {
			b[strings.ToLower(name)] = registry.Value{Type: registry.TypeDWord, Data: registry.EncodeDWord(n)}
		}
		if o.readResource(b); o.resource.KeepTrying != c.want {
			t.Errorf("%v gives %d, want %d", c.stored, o.resource.KeepTrying, c.want)
		}
	}
}
