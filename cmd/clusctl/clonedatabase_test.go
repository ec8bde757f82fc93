package main

import (
	"strings"
	"testing"

	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
)

func TestDatabaseText(t *testing.T) {
	c := &clones.Clone{Name: "shop", Type: postgres.Type, Promotable: true}
	full := []postgres.Finding{{Kind: postgres.LowSpace, Detail: "the disk is nearly full", Advice: "enlarge it"}}
	for i, r := range []*postgres.Report{
		{State: postgres.Primary, PendingRestart: true, Findings: full},
		{State: postgres.Streaming, Synchronous: true, LagBytes: 16 << 10, Findings: full},
		{State: postgres.Copying, Detail: "40%", Kept: "/d/shop~kept\x1b"},
		{State: postgres.Broken, Detail: "no\nspace"},
		nil,
	} {
		node := "N" + string(rune('1'+i))
		c.Instances = append(c.Instances, clones.Instance{
			Member: clones.Member{Node: node, Resource: "shop-" + node, State: clones.Online}, Promoted: i == 0, Behind: i == 2 || i == 3, Database: r,
		})
	}
	var out strings.Builder
	instanceTable(c).text(&screen{Writer: &out, width: 80}, false)
	const want = `NODE  INSTANCE  STATE   ROLE     DATABASE   SYNCHRONOUS  LAG
N1    shop-N1   Online  primary  primary
N2    shop-N2   Online  replica  streaming  yes          16 KiB
N3    shop-N3   Online  replica  copying    no
N4    shop-N4   Online  replica  broken     no
N5    shop-N5   Online  replica

shop-N4 is broken: no space
N3: copying: 40%
N3 keeps the directory /d/shop~kept�, which may hold commits that exist nowhere else.
N1, N2: the disk is nearly full; enlarge it
A changed setting waits for a restart on N1: run clusctl postgres restart shop`
	if got := out.String() + cloneTrouble(c) + databaseNotes(c); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
