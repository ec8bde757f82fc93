package main

import (
	"archive/tar"
	"bytes"
	"testing"
)

func packNodeFiles(tb testing.TB, names ...string) []byte {
	tb.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range names {
		if err := w.WriteHeader(&tar.Header{Name: name, Size: int64(len(name))}); err != nil {
			tb.Fatal(err)
		}
		_, _ = w.Write([]byte(name)) // Close reports the error
	}
	if err := w.Close(); err != nil {
		tb.Fatal(err)
	}
	return b.Bytes()
}

func TestUnpackNodeFiles(t *testing.T) {
	settings, accounts, err := unpackNodeFiles(packNodeFiles(t, "users.json", "clusd.yaml"))
	if err != nil || string(settings) != "clusd.yaml" || string(accounts) != "users.json" {
		t.Errorf("unpacked %q and %q: %v", settings, accounts, err)
	}
	for _, names := range [][]string{{}, {"users.json"}, {"clusd.yaml", "clusd.yaml"}, {"clusd.yaml", "../users.json"}} {
		if _, _, err := unpackNodeFiles(packNodeFiles(t, names...)); err == nil {
			t.Errorf("%q was accepted", names)
		}
	}
}

func FuzzUnpackNodeFiles(f *testing.F) {
	f.Add(packNodeFiles(f, "clusd.yaml", "users.json"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if settings, accounts, _ := unpackNodeFiles(data); max(len(settings), len(accounts)) > len(data) {
			t.Error("a file is larger than the input")
		}
	})
}
