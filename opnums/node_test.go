package opnums

import (
	"testing"

	"clusd/clusdb/registry"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

func openTestNode(t *testing.T, c *client, desired uint32) wire.HNode {
	t.Helper()
	out := must[wire.OpenNodeExOut](t, c, 118, wire.OpenNodeExIn{NodeName: testNode, DesiredAccess: desired})
	if out.Status != 0 {
		t.Fatalf("open node: %v", win32.Status(out.Status))
	}
	return out.Node
}

func TestNode(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for name, f := range formats() {
		c := s.client(administrator())
		c.format = f
		opened := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: "node1"}) // names ignore case
		if opened.Status != 0 || opened.Node == (wire.HNode{}) {
			t.Fatalf("%s: open %+v", name, *opened)
		}
		if out := must[wire.GetNodeStateOut](t, c, 68, wire.GetNodeStateIn{Node: opened.Node}); *out != (wire.GetNodeStateOut{}) {
			t.Errorf("%s: state %+v, want up", name, *out)
		}
		if out := must[wire.GetNodeIDOut](t, c, 48, wire.GetNodeIDIn{Node: opened.Node}); *out != (wire.GetNodeIDOut{ID: "1"}) {
			t.Errorf("%s: id %+v", name, *out)
		}
		if out := must[wire.CloseNodeOut](t, c, 67, wire.CloseNodeIn{Node: opened.Node}); *out != (wire.CloseNodeOut{}) {
			t.Errorf("%s: close %+v", name, *out)
		}
	}
}

func TestOpenNodeErrors(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	for _, name := range []string{"", "NODE2", "NODE10", "Cluster Group"} {
		if out := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: name}); *out != (wire.OpenNodeOut{Status: 5042}) {
			t.Errorf("open %q: %+v", name, *out)
		}
	}
	if out := must[wire.OpenNodeExOut](t, c, 118, wire.OpenNodeExIn{NodeName: "x", DesiredAccess: 1}); *out != (wire.OpenNodeExOut{Status: 5042}) {
		t.Errorf("open of an unknown node: %+v", *out)
	}
	if out := must[wire.OpenNodeExOut](t, c, 118, wire.OpenNodeExIn{NodeName: testNode, DesiredAccess: 2}); *out != (wire.OpenNodeExOut{Status: 87}) {
		t.Errorf("change without read: %+v", *out)
	}
	c = s.client(nobody())
	if out := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: testNode}); *out != (wire.OpenNodeOut{Status: 5}) {
		t.Errorf("nobody: %+v", *out)
	}
	if out := must[wire.OpenNodeExOut](t, c, 118, wire.OpenNodeExIn{NodeName: testNode, DesiredAccess: 1}); *out != (wire.OpenNodeExOut{Status: 5}) {
		t.Errorf("nobody: %+v", *out)
	}
}

// A caller who loses access loses it for open handles too.
func TestHandleLosesAccess(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.setSecurity(t, "O:BAG:BAD:(A;;CCDC;;;BA)(A;;CC;;;AU)")
	c := s.client(nobody())
	h := openTestNode(t, c, 1)
	s.setSecurity(t, "O:BAG:BAD:(A;;CCDC;;;BA)")
	wantStatus(t, "state by the handle", must[wire.GetNodeStateOut](t, c, 68, wire.GetNodeStateIn{Node: h}).Status, win32.ErrAccessDenied)
	wantStatus(t, "name without", must[wire.GetClusterNameOut](t, c, 3, wire.GetClusterNameIn{}).Status, win32.ErrAccessDenied)
}

// A handle outlives its node.
func TestNodeGone(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	h := openTestNode(t, c, 1)
	err := s.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		id, err := tx.OpenKey(registry.Root, `Nodes\1`)
		if err != nil {
			return err
		}
		for k, err := range tx.SubKeys(id) {
			if err != nil {
				return err
			}
			if err := tx.DeleteKey(id, k.Name); err != nil {
				return err
			}
		}
		return tx.DeleteKey(registry.Root, `Nodes\1`)
	})
	if err != nil {
		t.Fatal(err)
	}
	if out := must[wire.GetNodeStateOut](t, c, 68, wire.GetNodeStateIn{Node: h}); *out != (wire.GetNodeStateOut{Status: 5036}) {
		t.Errorf("state: %+v", *out)
	}
	if out := must[wire.GetNodeIDOut](t, c, 48, wire.GetNodeIDIn{Node: h}); *out != (wire.GetNodeIDOut{Status: 5036}) {
		t.Errorf("id: %+v", *out)
	}
	wantStatus(t, "close", must[wire.CloseNodeOut](t, c, 67, wire.CloseNodeIn{Node: h}).Status, 0)
}
