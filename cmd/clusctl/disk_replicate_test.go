package main

import (
	"encoding/json"
	"strings"
	"testing"

	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/drbd"
	"clusd/internal/frontend/exit"
	"clusd/opnums/wire"
)

// replicatingServer plays a cluster with the disk data. promoted lists its primaries.
func replicatingServer(promoted ...string) *server {
	return &server{answers: []any{func(in wire.ClusterControlIn) wire.ClusterControlOut {
		var answer any = 1
		switch in.ControlCode {
		case control.ReplicateDisk.Code:
			answer = drbd.CreateResult{Name: "data", Group: "Files", Device: "/dev/drbd0", Warning: "it has no witness"}
		case control.GrowDisk.Code:
			answer = drbd.GrowResult{Name: "data"}
		case control.ListClones.Code:
			answer = []clones.Clone{{
				Name: "data", Type: drbd.Type, State: clones.PartialOnline, Promoted: promoted,
				Instances: []clones.Instance{{Member: clones.Member{Node: "A"}, Copy: &drbd.Report{State: drbd.Resyncing}}},
			}}
		}
		text, _ := json.Marshal(answer) //nolint:errchkjson // all answers can be encoded
		return clusterAnswer(string(text))
	}}}
}

func TestDiskReplicateWaitsForPrimaryOnly(t *testing.T) {
	command := strings.Fields("disk replicate data A=/dev/a B=/dev/b")
	out, err := clusctl(t, replicatingServer("A").start(t), command...)
	if err != nil || !strings.Contains(out, "warning: it has no witness") || !strings.Contains(out, `online as /dev/drbd0 in group "Files"`) {
		t.Errorf("during the resync: %v\n%s", err, out)
	}
	if out, err = clusctl(t, replicatingServer().start(t), append(command, "--wait-timeout", "200ms")...); exit.Code(err) != exit.Timeout {
		t.Errorf("without a primary: %v\n%s", err, out)
	}
}
