package httpapi

import (
	"strings"
	"testing"

	"clusd/internal/api/choices"
	"clusd/internal/api/control"
	"clusd/internal/api/drbd"
	"clusd/internal/testkit/diskcluster"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon"
)

// The nodes supply the lists of a new role, which then joins the group of a new replicated disk.
// These are the requests of the console.
func TestRoleFromChoices(t *testing.T) {
	t.Parallel()
	nodes := diskcluster.Start(t, "N")
	u := newFixture(t, func(c *fixtureConfig) {
		c.start = func(f *fixture) nodeEngine {
			f.db, f.monitor = nodes[0].DB, nodes[0].Monitor
			return nodeEngine{nodes[0].Engine}
		}
	}).browser("admin")
	u.want(201, "POST /replicated-disks", `{"name":"data","devices":["N1=/dev/a","N2=/dev/b"],"group":"Web","mountPoint":"/srv/web"}`)
	u.await("GET /groups/data-N1", `"state":"Online"`)
	nodes[0].Publish(t, "data", drbd.Report{State: drbd.Primary, Device: "/dev/a"}, rule.Current)
	u.await("GET /resources/data-disk", `"state":"Online"`)
	u.want(201, "POST /resources", `{"name":"app","group":"Web","type":"Generic Application","dependencies":[["data-disk"]]}`)
	u.want(200, "POST /groups/Web/online?wait=30", "", `"node":"N1"`)

	nodes[0].Monitor.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
		if r.Code != control.ListChoices || r.Resource.Type == "Physical Disk" && !strings.Contains(string(r.In), "/dev/a") {
			t.Errorf("the type %s gets the code %#x with %s", r.Resource.Type, r.Code, r.In)
		}
		return choices.Encode([]choices.Entry{{Name: r.Resource.Type}}, nil), 0
	})
	nodes[1].Monitor.Answer(func(resmon.ControlRequest) ([]byte, uint32) { return choices.Encode(nil, nil), 0 })
	nodes[2].Monitor.Answer(nil) // as release 0.4.0 does
	for path, kind := range map[string]string{"units": "Generic Service", "guests": "Virtual Machine", "blank-disks": "Physical Disk"} {
		u.want(200, "GET /choices/"+path, "", `"choices":[{"name":"`+kind+`","nodes":["N1"],"lacking":["N2"]}]`,
			`"missing":[{"node":"N3","reason":"its version of clusd`)
		u.as("reader").want(403, "GET /choices/"+path, "")
	}
}
