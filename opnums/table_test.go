package opnums

import (
	"encoding/csv"
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"

	"clusd/clusdb"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// The table has exactly the opnums and names of the specification.
func TestTableIsTheSpecifications(t *testing.T) {
	t.Parallel()
	tab, err := rows()
	if err != nil {
		t.Fatal(err)
	}
	list, err := Coverage()
	if err != nil {
		t.Fatal(err)
	}
	named := make(map[uint16]CoverageRow)
	for _, r := range list {
		named[r.Opnum] = r
	}
	if len(list) != 167 {
		t.Errorf("%d methods, not 167", len(list))
	}
	v2 := 0
	for opnum := range uint16(numOps + 10) {
		r, known := named[opnum]
		o := tab.find(opnum, 3)
		switch {
		case o == nil && known:
			t.Errorf("opnum %d %s has no row", opnum, r.Name)
		case o != nil && (!known || o.name != r.Name || o.opnum != opnum):
			t.Errorf("opnum %d: row %d %s for method %q", opnum, o.opnum, o.name, r.Name)
		}
		if r.V2 {
			v2++
		}
		if (tab.find(opnum, 2) != nil) != r.V2 {
			t.Errorf("opnum %d: version 2 has it: %v", opnum, r.V2)
		}
	}
	if v2 != 108 {
		t.Errorf("%d methods in version 2, not 108", v2)
	}
}

// The fields of every row's structs are known to dispatch and to ndr.
func TestTableShapes(t *testing.T) {
	t.Parallel()
	tab, err := rows()
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range tab {
		if o == nil {
			continue
		}
		f := o.frame()
		for _, v := range []any{f.request(), f.response()} {
			if err := ndr.Check(v); err != nil {
				t.Errorf("%s: %v", o.name, err)
			}
		}
		if strings.HasPrefix(o.name, "Open") != (o.access == open || o.access == openAll || o.opnum == 30) {
			t.Errorf("%s has access %d", o.name, o.access)
		}
		if strings.HasPrefix(o.name, "Close") != (o.access == release) {
			t.Errorf("%s has access %d", o.name, o.access)
		}
		if o.access == release && (len(o.shape.handles) != 1 || o.shape.returned == nil) {
			t.Errorf("%s is not [in, out] one handle", o.name)
		}
	}
}

// Each method requires the access that the conformance suite derives from the specification.
func TestAccessIsTheSpecifications(t *testing.T) {
	t.Parallel()
	f, err := os.Open("../conformance/suite/spec/methods.csv")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	list, err := csv.NewReader(f).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	specified := map[string]string{}
	for _, l := range list {
		specified[l[0]] = l[1]
	}
	words := map[access]string{
		free: "none", release: "read", read: "read", scan: "read", lists: "read", wait: "read", enroll: "read", change: "all", openAll: "all",
		open: "open", byCode: "control",
	}
	eachMethod(t, func(t *testing.T, o *op) {
		t.Helper()
		if want, got := specified[strconv.Itoa(int(o.opnum))], words[o.access]; got != want {
			t.Errorf("requires %s, but the specification says %s", got, want)
		}
	})
}

func TestTableRefuses(t *testing.T) {
	t.Parallel()
	type noStatus struct{ Status uint32 }
	type echoes struct {
		Size   uint32 `ndr:"-"`
		Status uint32 `ndr:"status"`
	}
	type threeHandles struct{ A, B, C wire.HKey }
	row := func(opnum uint16) op { return do(opnum, "A", read, notImplemented[wire.CloseKeyIn, wire.Result]) }
	for what, list := range map[string][]op{
		"two rows":       {row(3), row(3)},
		"out of range":   {row(numOps)},
		"no status":      {do(3, "A", read, notImplemented[wire.CloseKeyIn, noStatus])},
		"nothing echoed": {do(3, "A", read, notImplemented[wire.CloseKeyIn, echoes])},
		"three handles":  {do(3, "A", read, notImplemented[threeHandles, wire.Result])},
		"unknown object": {do(3, "A", read, notImplemented[struct{ P [20]byte }, wire.Result])},
	} {
		if _, err := newTable(list); err == nil {
			t.Errorf("%s: no error", what)
		}
	}
}

// Reserved opnums fault as unknown ones do.
func TestFaultsWithoutHandler(t *testing.T) {
	t.Parallel()
	s := &service{db: new(clusdb.DB)}
	var err error
	if s.table, err = rows(); err != nil {
		t.Fatal(err)
	}
	for _, opnum := range []uint16{80, 111, 140, 170, 186, 264, 65535} {
		rpc := &msrpc.Call{Opnum: opnum, Format: ndr.Format{Version: 3}}
		wantFault(t, "opnum", s.Serve(rpc), msrpc.FaultOpRange)
		if len(rpc.Reply) > 0 {
			t.Errorf("opnum %d: answer % x besides the fault", opnum, rpc.Reply)
		}
		if s.Blocks(opnum) {
			t.Errorf("opnum %d blocks", opnum)
		}
	}
}

// A read runs on the connection's own goroutine only if it need not wait.
func TestBlocks(t *testing.T) {
	t.Parallel()
	alone := newServer(t).iface.Handler
	ifaces, err := New(Config{DB: new(clusdb.DB), NodeName: testNode})
	if err != nil {
		t.Fatal(err)
	}
	unready := ifaces[0].Handler
	for opnum, want := range map[uint16][2]bool{ // always blocks; blocks if there is no stable snapshot
		3: {false, true}, 0: {false, true}, 117: {false, true}, 34: {false, true}, // read little
		7: {true, false}, 145: {true, false}, // read much
		32: {true, false}, 113: {true, false}, // write
		1: {false, false}, 4: {false, false}, 185: {false, false}, // touch nothing
		80: {false, false}, 170: {false, false}, // have no handler
	} {
		err := unready.Serve(&msrpc.Call{Opnum: opnum, Format: ndr.Format{Version: 3}, Inline: true, Assoc: new(msrpc.Assoc)})
		if got := [2]bool{alone.Blocks(opnum), errors.Is(err, msrpc.ErrBlocks)}; got != want {
			t.Errorf("opnum %d: %v, want %v (%v)", opnum, got, want, err)
		}
	}
}

func TestCoverageTable(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	if err := WriteCoverage(&b); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| 3 | ApiGetClusterName | 3.1.4.2.4 | 2, 3 | done |\n",
		"| 117 | ApiOpenClusterEx | 3.1.4.2.116 | 3 | done |\n",
		"| 177 | ApiSetGroupSetDependencyExpression |",
		" of 167 methods done; version 2: ",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is not in\n%s", want, b.String())
		}
	}
}
