//go:build long

package systemd

import "testing"

// A node that has lost power stops its outside work when it returns, although that starts at boot.
func TestOutsideWorkAfterPowerCut(t *testing.T) {
	c := start(t, 3)
	other, lost := c.Hosts[0], c.Hosts[2]
	services := c.addOutsideWork(t, lost)
	must(t, lost.CutPower())
	other.Await(t, "clusctl why stack", "may still be stopping")
	other.Must(t, "clusctl group online stack --wait && clusctl group online script --wait")
	must(t, lost.Boot())
	lost.Await(t, "ls /var/lib/clusd-work | wc -l", "^0")
	c.awaitWell(t)
	for _, s := range services {
		c.wantGone(t, lost, s)
	}
}
