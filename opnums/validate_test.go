package opnums

import (
	"testing"

	"clusd/clusdb/registry"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/resmon"
)

// The resource type receives the path to validate, either directly or from a witness's property
// list ([MS-CMRP] 3.1.4.3.2.23 and 24).
func TestValidatePath(t *testing.T) {
	t.Parallel()
	const path, directory = 0x02000231, 0x02000239
	s := newLiveServer(t)
	c := s.client(administrator())
	s.monitor.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
		if registry.DecodeSZ(r.In) == "/there" {
			return nil, 0
		}
		return nil, uint32(win32.ErrFileNotFound)
	})
	sz := registry.EncodeSZ
	list := func(properties ...string) []byte {
		var all []proplist.Property
		for _, name := range properties {
			all = append(all, proplist.One(name, proplist.SyntaxSZ, sz("/there")))
		}
		return proplist.Append(nil, all)
	}
	for _, x := range []struct {
		kind string
		code uint32
		in   []byte
		want win32.Status
	}{
		{"Generic Application", path, sz("/there"), 0},
		{"Generic Application", path, sz("/gone"), win32.ErrFileNotFound},
		{"Generic Application", path, nil, win32.ErrInvalidData},
		{"Generic Application", directory, sz("/there"), 0},
		{"Generic Script", path, sz("/there"), 0},
		{"Generic Script", directory, sz("/there"), win32.ErrInvalidFunction},
		{admin.TypeWitness, path, list("SharePath"), 0},
		{admin.TypeWitness, path, list("sharepath"), 0},
		{admin.TypeWitness, path, sz("/there"), win32.ErrInvalidData},
		{admin.TypeWitness, path, list("Path"), win32.ErrInvalidParameter},
		{admin.TypeWitness, path, list("SharePath", "Path"), win32.ErrInvalidParameter},
		{admin.TypeWitness, path, proplist.Append(nil, []proplist.Property{proplist.One("SharePath", proplist.SyntaxDWord, dword(1))}), win32.ErrInvalidParameter},
		{"IP Address", path, sz("/there"), win32.ErrInvalidFunction},
		{admin.TypePhysicalDisk, 0x02000205, sz("/there"), win32.ErrPathNotFound},
	} {
		if got := win32.Status(c.ctl(t, x.kind, x.code, x.in, 0).Status); got != x.want {
			t.Errorf("%s %#x % x: %v, want %v", x.kind, x.code, x.in, got, x.want)
		}
	}
}
