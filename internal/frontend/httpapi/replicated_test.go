package httpapi

import (
	"testing"

	"clusd/internal/api/drbd"
	"clusd/internal/testkit/diskcluster"
	"clusd/internal/workload/drbd/rule"
)

func TestReplicateDiskAndReplaceCopy(t *testing.T) {
	t.Parallel()
	nodes := diskcluster.Start(t, "N")
	u := newFixture(t, func(c *fixtureConfig) {
		c.start = func(f *fixture) nodeEngine {
			f.db, f.monitor = nodes[0].DB, nodes[0].Monitor
			return nodeEngine{nodes[0].Engine}
		}
	}).browser("admin")
	const disk = `{"name":"data","devices":["N1=/dev/a","N2=/dev/b"],"mountPoint":"/srv/files"}`
	u.inert(204, "POST /replicated-disks?dryRun=true", disk)
	u.want(201, "POST /replicated-disks", disk, `"device":"/dev/drbd0"`)
	u.await("GET /groups/data-N1", `"state":"Online"`)

	const replace, body = "POST /replicated-disks/data/replace", `{"node":"N2","with":"N3=/dev/c"}`
	u.inert(409, replace, body, "may lack writes")
	nodes[0].Publish(t, "data", drbd.Report{State: drbd.Primary, Device: "/dev/a"}, rule.Current)
	u.await("GET /groups/data-primary", `"state":"Online"`)
	u.inert(204, replace+"?dryRun=true", body)
	u.want(200, replace, body)
	u.await("GET /groups/data-N3", `"state":"Online"`)
}
