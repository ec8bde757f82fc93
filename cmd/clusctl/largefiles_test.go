package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"clusd/clusdb/archive"
	"clusd/internal/text/usertext"
)

// endless yields one byte for ever. It fails after 8 MiB, so that a reader that does not stop cannot
// use up the memory.
type endless struct {
	fill byte
	read int
}

var errReadOn = errors.New("the reader did not stop")

func (e *endless) Read(p []byte) (int, error) {
	if e.read += len(p); e.read > 8<<20 {
		return 0, errReadOn
	}
	return copy(p, bytes.Repeat([]byte{e.fill}, len(p))), nil
}

func TestEndlessInputIsRefusedEarly(t *testing.T) {
	_, hive := windowsRegistry(t)
	backup, err := archive.Encode(&archive.Manifest{}, make([]byte, 32), []archive.Member{{Name: archive.MemberSnapshot, Data: []byte("data")}})
	if err != nil {
		t.Fatal(err)
	}
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	other, err := archive.Encrypt(make([]byte, 1<<20), []string{identity.Recipient().String()})
	if err != nil {
		t.Fatal(err)
	}
	readers := map[string]func(io.Reader) error{
		"backup": func(r io.Reader) error { _, failed := archive.Read(r, identity); return failed },
		"import": func(r io.Reader) error { _, failed := loadRegistry(r, "-"); return failed },
		"text":   func(r io.Reader) error { _, failed := usertext.Load(r, "-", maxRegFile); return failed },
	}
	for _, c := range []struct {
		reader, start string
		fill          byte
		want          string // empty for success
	}{
		{"backup", "", 0, "not compressed with zstd"},
		{"backup", "", 'y', "not compressed with zstd"},
		{"backup", string(backup), 0, "longer than its manifest says"},
		{"backup", "age-encryption.org/v1\n", 'y', "the header has no end"},
		{"backup", string(other), 0, "not compressed with zstd"},
		{"import", "", 0, "NUL"},
		{"import", "regf", 'y', "the hive"},
		{"import", string(hive), 0, ""},
		{"import", string(backup), 0, "longer than its manifest says"},
		{"text", "a\n", 0, "-:2: unsupported encoding"},
	} {
		err = readers[c.reader](io.MultiReader(strings.NewReader(c.start), &endless{fill: c.fill}))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s of %.20q and endless %q: got %v, want %q", c.reader, c.start, c.fill, err, c.want)
		}
	}
}

func TestLargeFileIsRefusedByItsSize(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk.img")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 3<<30)); err != nil {
		t.Fatal(err)
	}
	host := (&server{}).start(t)
	for command, want := range map[string]string{
		"backup show": "limited to 1 GiB", "import": "64 MiB", "import --pacemaker": "32 MiB", "reg import": "64 MiB", "apply -f": "16 MiB",
		"faultdomain import": "4 MiB",
	} {
		if _, err := clusctl(t, host, append(strings.Fields(command), path)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", command, err, want)
		}
	}
}
