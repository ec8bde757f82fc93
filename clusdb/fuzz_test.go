package clusdb

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"clusd/clusdb/internal/raftlog"
)

// FuzzLogTail appends arbitrary bytes to a valid log. The log must open with all valid records, or
// be refused.
func FuzzLogTail(f *testing.F) {
	dir := f.TempDir()
	formIn(f, dir)
	log := filepath.Join(dir, logDir)
	names, err := raftlog.Segments(log)
	if err != nil {
		f.Fatal(err)
	}
	seg := filepath.Join(log, names[0])
	whole, err := os.ReadFile(seg)
	if err != nil {
		f.Fatal(err)
	}
	end := (len(bytes.TrimRight(whole, "\x00")) + 7) &^ 7
	f.Add([]byte{1, 2, 3})
	f.Add(append(make([]byte, 1000), whole[:end]...))
	f.Add(whole[:end])
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 1<<16 {
			return
		}
		file := append(append(bytes.Clone(whole[:end]), data...), make([]byte, 4096)...)
		if err := os.WriteFile(seg, file, 0o600); err != nil {
			t.Fatal(err)
		}
		marks, _, err := raftlog.Scan(log)
		if err == nil && len(marks) != 1 {
			t.Fatalf("%d marks", len(marks))
		}
	})
}
