package httpapi

import (
	"testing"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/testkit/diskcluster"
	"clusd/internal/workload/drbd/rule"
)

func TestLifeOfReplicatedDisk(t *testing.T) {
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

	const grow, compare, repair = "POST /replicated-disks/data/grow", "POST /replicated-disks/data/compare", "POST /replicated-disks/data/repair"
	u.inert(409, grow, `{}`, "lvextend")
	for _, n := range nodes {
		n.SetSurvey(drbd.Survey{Size: 2 * diskcluster.Size})
	}
	u.inert(204, grow+"?dryRun=true", `{}`)
	u.want(200, grow, `{}`, `"size":2147483648`)

	u.inert(409, compare, "", "it is not connected")
	nodes[0].SetRecord(t, "data", &rule.Record{Epoch: 1, Copies: [2]rule.Copy{{Node: "n1", Standing: rule.Current}, {Node: "n3", Standing: rule.Current}}})
	nodes[0].Report(t, "data", drbd.Report{State: drbd.Primary, Device: "/dev/a", Connected: true})
	second := drbd.Report{State: drbd.UpToDate, Device: "/dev/c", Connected: true}
	nodes[2].Report(t, "data", second)
	u.inert(204, compare+"?dryRun=true", "")
	u.want(200, compare, "", `"number":1`)

	u.inert(400, repair, `{}`, "needs the field node")
	u.inert(409, repair, `{"node":"N3"}`, "not known to differ")
	second.Compared, second.ComparedAt, second.DifferingBytes = 1, time.Now(), 4096
	nodes[2].Report(t, "data", second)
	u.await("GET /clones/data", `"differingBytes":4096`)
	u.await("GET /overview", `"kind":"copies-differ"`)
	u.inert(204, repair+"?dryRun=true", `{"node":"N3"}`)
	u.want(200, repair, `{"node":"N3"}`)
	u.want(200, "GET /clones/data", "", `"promoted":["N3"]`)
	if record := nodes[0].Record(t, "data"); record.Epoch != 2 {
		t.Errorf("the record after the repair is %+v", record)
	}

	u.inert(204, "DELETE /replicated-disks/data?dryRun=true", "")
	u.want(200, "DELETE /replicated-disks/data", "", `"resources":["data-disk","data-primary"]`, "stays on N1=/dev/a and N3=/dev/c")
	u.want(404, "GET /groups/data-primary", "")
}
