package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"clusd/clusdb/archive"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

func TestRestoreRefusesForeignBackup(t *testing.T) {
	_, hive := windowsRegistry(t)
	data, err := archive.Encode(&archive.Manifest{Cluster: "OTHER", ClusterID: "1"}, make([]byte, 32),
		[]archive.Member{{Name: archive.MemberSnapshot, Data: []byte("CLUSDSN1\x00\x00")}, {Name: archive.MemberHive, Data: hive}})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "other.clusbak")
	if err = os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	id := proplist.AppendText(nil, "2")
	s := &server{answers: []any{func(in wire.EnumValueIn) wire.EnumValueOut {
		if in.Index > 0 {
			return wire.EnumValueOut{Status: uint32(win32.ErrNoMoreItems)}
		}
		return wire.EnumValueOut{ValueName: "ClusterInstanceID", Type: 1, Data: id, DataSize: uint32(len(id))}
	}}}
	host := s.start(t)
	for _, args := range [][]string{{"diff", path}, {"restore", path, "--yes", "--group", "WinShop"}, {"restore", path, "--yes", "--key", "Dependencies"}} {
		if out, failed := clusctl(t, host, append([]string{"backup"}, args...)...); !errors.Is(failed, archive.ErrForeign) {
			t.Errorf("clusctl backup %q: %v\n%s", args, failed, out)
		}
	}
}
