package stonith

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/resmon/types"
)

// The meta-data of an agent can depend on its name and on other files.
func TestEachTypeHasItsOwnMetadata(t *testing.T) {
	dir := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	text := strings.Replace(metadata, `"ip"`, `"'$(basename $0)_$(cat `+in("suffix")+`)'"`, 1)
	must(os.WriteFile(in("agent"), []byte("#!/bin/sh\necho '"+text+"'\n"), 0o700))
	must(os.WriteFile(in("suffix"), []byte("ip"), 0o600))
	must(os.Symlink("agent", in("fence_a")))
	must(os.Symlink("agent", in("fence_b")))
	a := Folder(dir)
	want := func(agent, parameter string) {
		t.Helper()
		info, err := a.describe(in(agent))
		must(err)
		if !slices.ContainsFunc(info.Properties, func(p types.Property) bool { return p.Name == parameter }) {
			t.Errorf("%s lacks %s: %+v", agent, parameter, info.Properties)
		}
	}
	want("fence_a", "fence_a_ip")
	want("fence_b", "fence_b_ip")
	must(os.WriteFile(in("suffix"), []byte("host"), 0o600))
	a.described[in("fence_a")] = description{a.described[in("fence_a")].Info, time.Now().Add(-refreshAge)}
	_, err := a.List(t.Context())
	must(err)
	want("fence_a", "fence_a_host")
}
