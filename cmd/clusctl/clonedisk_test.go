package main

import (
	"strings"
	"testing"

	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
)

func TestCopiesText(t *testing.T) {
	c := &clones.Clone{Name: "data", Type: drbd.Type, Promotable: true}
	for i, r := range []*drbd.Report{
		{State: drbd.Primary, Device: "/dev/a", Connected: true},
		{State: drbd.Resyncing, Device: "/dev/b", Connected: true, Percent: 40, RemainingBytes: 3 << 20},
		{State: drbd.Broken, Device: "/dev/c", Detail: "its disk has failed"},
		nil,
	} {
		node := "N" + string(rune('1'+i))
		c.Instances = append(c.Instances, clones.Instance{
			Member: clones.Member{Node: node, Resource: "data-" + node, State: clones.Online}, Promoted: i == 0, Copy: r,
		})
	}
	var out strings.Builder
	instanceTable(c).text(&screen{Writer: &out, width: 80}, false)
	const want = `NODE  INSTANCE  STATE   COPY           CONNECTED  DEVICE
N1    data-N1   Online  primary        yes        /dev/a
N2    data-N2   Online  resyncing 40%  yes        /dev/b
N3    data-N3   Online  broken         no         /dev/c
N4    data-N4   Online  starting

data-N3 is broken: its disk has failed
N2: resyncing, 40% done, unusable until the end (3 MiB left)`
	if got := out.String() + cloneTrouble(c) + copyNotes(c); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestCloneListShowsResync(t *testing.T) {
	out, err := clusctl(t, replicatingServer("A").start(t), "clone", "list")
	if err != nil || !strings.Contains(out, "COPIES") || !strings.Contains(out, "resyncing 0%") {
		t.Errorf("%v\n%s", err, out)
	}
}
