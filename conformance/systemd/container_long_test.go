//go:build long

package systemd

import "testing"

// A container moves, and fails over when clusd is killed, alone or with its guardian and hosts.
func TestContainerWhenClusdDies(t *testing.T) {
	c := start(t, 3)
	c.everywhere(t, imageScript)
	c.addContainer(t, c.Hosts[0], "box")
	c.Hosts[0].Must(t, `clusctl resource set box StopTimeout=1
clusctl group online box --wait`)
	c.awaitWriters(t, "box", 1)
	c.Hosts[0].Must(t, "clusctl group move box node2 --wait --yes")
	writers := c.awaitWriters(t, "box", 2)
	for _, whom := range []string{"main", "all"} {
		for _, m := range c.Hosts {
			if m.Name == writers[len(writers)-1] {
				m.WriteFile(t, "/run/systemd/system/clusd.service.d/test.conf", "[Service]\nRestart=no\n")
				m.Must(t, "systemctl daemon-reload; systemctl kill --signal=KILL --kill-whom="+whom+" clusd")
			}
		}
		want := len(writers) + 1
		c.awaitWriters(t, "box", want)
		c.everywhere(t, "systemctl start clusd")
		c.awaitWell(t)
		if writers = c.awaitWriters(t, "box", want); len(writers) != want {
			t.Fatalf("after the kill of %s, the container has run on %v", whom, writers)
		}
	}
}
