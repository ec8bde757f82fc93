package fencing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"clusd/resmon/types"
	"clusd/resmon/types/stonith"
)

func TestUnconfirmedOff(t *testing.T) {
	const never = time.Hour
	cloud := stonith.Device{Properties: types.Properties{"power_timeout": "150", stonith.FenceTimeout: uint32(1000)}}
	killed := stonith.Outcome{Sent: true, Pending: true}
	for name, c := range map[string]struct {
		outcome       stonith.Outcome
		offAt, ending time.Duration
	}{
		"no off was sent":          {stonith.Outcome{}, never, 0},
		"the agent failed":         {stonith.Outcome{Sent: true}, never, settleTime},
		"the cloud stops it late":  {killed, 200 * time.Second, 200 * time.Second},
		"the cloud never stops it": {killed, never, 360 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var offs unconfirmed
			offs.add(&use{Outcome: c.outcome, device: cloud})
			u := offs.watch(t.Context(), func(context.Context, *use) bool { return time.Since(began) >= c.offAt })
			if took := time.Since(began); (u != nil) != (c.offAt != never) || took != c.ending || offs.settled().After(time.Now()) {
				t.Errorf("%s: got %+v after %v, settled at %v", name, u, took, offs.settled())
			}
		})
	}
}

// Other nodes abandon an attempt after its limit, so the limit covers an "off" that dies with its node.
func TestLimitCoversLinger(t *testing.T) {
	slow := types.Info{Properties: []types.Property{{Name: "power_timeout", Default: "150"}}}
	a := &attempt{devices: []Device{{Type: "slow"}}, kinds: map[string]types.Info{"slow": slow}}
	if got, want := a.agentTime(), 5*180*time.Second+360*time.Second; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
