package fileserver

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const twoExports = "/srv/a\\040b\t192.0.2.0/24(rw,sync)\n/srv/a\\040b\t*(ro)\n"

func TestUnexport(t *testing.T) {
	dir := t.TempDir()
	table := nfsTable{dir: dir, caches: dir, config: dir + "/nfs.conf"}
	write := func(name, text string) {
		t.Helper()
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	read := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		return string(text)
	}
	unexport := func(ctx context.Context) error { return table.unexport(ctx, "/srv/a b", []string{"192.0.2.0/24"}) }
	write("etab", twoExports)
	write("nfsd.export/flush", "")
	write("nfs.conf", "[exportd]\n# state-directory-path=/var/lib/nfs\n")

	lock, err := lockFile(t.Context(), dir+"/export-lock")
	if err != nil {
		t.Fatal(err)
	}
	brief, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err = unexport(brief); err == nil || read("etab") != twoExports {
		t.Errorf("while exportfs has the lock: %v, and the table is %q", err, read("etab"))
	}
	lock.Close()

	if err = unexport(t.Context()); err != nil || read("etab") != "/srv/a\\040b\t*(ro)\n" {
		t.Errorf("%v, and the table is %q", err, read("etab"))
	}
	if read("nfsd.export/flush") == "" {
		t.Error("the kernel's cache was not flushed")
	}
	write("nfs.conf.d/local.conf", "[mountd]\r\n state-directory-path = /srv/state\r\n")
	if err = unexport(t.Context()); err == nil || !strings.Contains(err.Error(), "local.conf") {
		t.Errorf("with a table in another place: %v", err)
	}
}

func FuzzWithoutExports(f *testing.F) {
	f.Add(twoExports)
	f.Fuzz(func(t *testing.T, table string) {
		for line := range strings.Lines(withoutExports(table, "/srv/a b", []string{"*"})) {
			if dir, client := parseExport(line); dir == "/srv/a b" && client == "*" || !strings.Contains(table, line) {
				t.Errorf("the result has %q", line)
			}
		}
	})
}
