//go:build long

package sequences

import (
	"errors"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
)

// TestRandom runs the sequences that SEED, SOAK and SEQUENCE select.
func TestRandom(t *testing.T) { suite.PlayRandom(t) }

// TestOtherRegressions runs the regressions for which TestSequences has no time.
func TestOtherRegressions(t *testing.T) {
	_, trials := regressions(t)
	suite.Play(t, trials)
}

// Each check of the clients reports damage that the cluster cannot see or was not meant to suffer.
func TestClientChecksFail(t *testing.T) {
	s := rig.Parse(t, "nodes=2 timing=standard: heal")
	c := form(t, s.Shape)
	c.outage = 20 * time.Second
	_, err := c.play(t.Context(), s, meddler{c, func() error {
		const port = "tcp dport 8001"
		return errors.Join(c.crash(web), c.Members[0].Host.Drop(port), c.Members[1].Host.Drop(port))
	}})
	for _, want := range []string{"silent outage: g1", "needless restart: a new process of web", "lasting outage: no answer from g1 for"} {
		expect(t, err, want)
	}
}
