package opnums

import (
	"bytes"
	"slices"
	"testing"

	"clusd/clusdb/registry"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// FuzzSetProperties sends arbitrary bytes as a property list. If they are accepted, the properties
// that are read back must survive another round trip.
func FuzzSetProperties(f *testing.F) {
	s := newServer(f)
	c := s.client(administrator())
	o := openAllObjects(f, c)
	f.Add(proplist.Append(nil, []proplist.Property{
		proplist.One("Address", proplist.SyntaxSZ, proplist.AppendText(nil, "10.1.2.3")), proplist.One("EnableDhcp", proplist.SyntaxDWord, dword(0)),
	}), true)
	f.Add(proplist.Append(nil, nil), false)
	for _, p := range []proplist.Property{
		proplist.One("Priority", proplist.SyntaxDWord, dword(1000)),
		proplist.One("Description", proplist.SyntaxSZ, proplist.AppendText(nil, "x")),
		{Name: "Path", Values: []proplist.Value{{Syntax: proplist.SyntaxExpandSZ, Data: proplist.AppendText(nil, "%a%")}, {Syntax: proplist.SyntaxExpandedSZ, Data: proplist.AppendText(nil, "b")}}},
		proplist.One("AntiAffinityClassNames", proplist.SyntaxMultiSZ, registry.EncodeMultiSZ([]string{"a", "b"})),
		proplist.One("Gone", proplist.SyntaxULarge, nil),
		proplist.One("Word", proplist.SyntaxWord, []byte{1, 2}),
	} {
		list := proplist.Append(nil, []proplist.Property{p})
		f.Add(list, true)
		f.Add(list, false)
		f.Add(list[:len(list)-1], true)
	}
	f.Fuzz(func(t *testing.T, list []byte, private bool) {
		set, validate, get := uint32(0x0340005e), uint32(0x03000061), uint32(0x03000059)
		if private {
			set, validate, get = 0x03400086, 0x03000089, 0x03000081
		}
		valid := c.ctl(t, o.group, validate, list, 0).Status
		stored := c.ctl(t, o.group, set, list, 0).Status
		if allowed := []win32.Status{0, win32.ErrInvalidData, win32.ErrInvalidParameter, win32.ErrInvalidName, win32.ErrNoSystemResources}; !slices.Contains(allowed, win32.Status(stored)) {
			t.Errorf("set: %v", win32.Status(stored))
		}
		if (valid == 0) != (stored == 0) && win32.Status(stored) != win32.ErrInvalidName && win32.Status(stored) != win32.ErrNoSystemResources {
			t.Errorf("validate: %v, set: %v", win32.Status(valid), win32.Status(stored))
		}
		told := c.ctl(t, o.group, get, nil, 8<<20).OutBuffer
		wantStatus(t, "set what was told", c.ctl(t, o.group, set, told, 0).Status, 0)
		if again := c.ctl(t, o.group, get, nil, 8<<20).OutBuffer; !bytes.Equal(again, told) {
			t.Errorf("read % x, and after setting that % x", told, again)
		}
	})
}
