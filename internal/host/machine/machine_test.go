package machine

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestDiffers(t *testing.T) {
	was := Traits{PermanentMACs: []string{"a", "b"}, MACs: []string{"a", "b", "bridge"}, UUID: "u", ID: "i", Address: "x:1", Files: "f"}
	for name, c := range map[string]struct {
		change func(*Traits)
		other  bool
	}{
		"restart":                  {func(*Traits) {}, false},
		"new address":              {func(m *Traits) { m.Address = "y:1" }, false},
		"new address and adapter":  {func(m *Traits) { m.Address, m.PermanentMACs, m.MACs = "y:1", []string{"b", "c"}, []string{"b", "c"} }, false},
		"moved files":              {func(m *Traits) { m.Files = "g" }, false},
		"new machine ID":           {func(m *Traits) { m.ID = "j" }, false},
		"new UUID at each start":   {func(m *Traits) { m.UUID = "v" }, false},
		"random MAC addresses":     {func(m *Traits) { m.PermanentMACs, m.MACs = nil, []string{"c"} }, false},
		"unreadable UUID":          {func(m *Traits) { m.UUID, m.Address = "", "y:1" }, false},
		"clone with all IDs":       {func(m *Traits) { m.PermanentMACs, m.MACs = []string{"c"}, []string{"c", "bridge"} }, true},
		"clone with the same MACs": {func(m *Traits) { m.UUID, m.Address = "v", "y:1" }, true},
		"container with copy":      {func(m *Traits) { m.PermanentMACs, m.MACs, m.Files = nil, []string{"c"}, "g" }, true},
		"copy beside the original": {func(m *Traits) { m.Files, m.Address = "g", "x:2" }, true},
		"files on a new system":    {func(m *Traits) { m.Files, m.ID = "g", "j" }, true},
	} {
		now := was
		c.change(&now)
		if evidence := now.Differs(was); (evidence != "") != c.other {
			t.Errorf("%s: evidence %q", name, evidence)
		}
	}
}

func TestFileID(t *testing.T) {
	a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	id := func(path string, before error) string {
		s, err := FileID(path)
		if err = errors.Join(before, err); err != nil {
			t.Fatal(err)
		}
		return s
	}
	first := id(a, os.WriteFile(a, nil, 0o600))
	if got := id(b, errors.Join(os.WriteFile(a, []byte("x"), 0o600), os.Rename(a, b))); got != first {
		t.Errorf("after a write and a rename: %s, was %s", got, first)
	}
	if id(a, os.WriteFile(a, []byte("x"), 0o600)) == first {
		t.Error("a copy has the same ID")
	}
}
