package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/clusdb/regf"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/manifest"
)

// windowsRegistry returns the sample of a Windows cluster as a registry file and as a hive.
func windowsRegistry(tb testing.TB) (text, hive []byte) {
	tb.Helper()
	text, err := os.ReadFile("testdata/windows.reg")
	if err != nil {
		tb.Fatal(err)
	}
	root, err := parseRegistry(text)
	if err != nil {
		tb.Fatal(err)
	}
	var b bytes.Buffer
	if err = regf.Write(&b, root); err != nil {
		tb.Fatal(err)
	}
	return text, b.Bytes()
}

func runImport(t *testing.T, data []byte) (string, error) {
	t.Helper()
	var out, summary strings.Builder
	cmd := (&app{format: "table"}).importCommand()
	cmd.SetArgs([]string{"-"})
	cmd.SetIn(bytes.NewReader(data))
	cmd.SetOut(&out)
	cmd.SetErr(&summary)
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}

func TestImportOfHandwrittenRegistry(t *testing.T) {
	want, err := os.ReadFile(filepath.Join("testdata", "windows.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	text, hive := windowsRegistry(t)
	for _, data := range [][]byte{text, hive} {
		got, failed := runImport(t, data)
		if failed != nil || got != string(want) {
			t.Errorf("the import of %q... gives %v and\n%s", data[:4], failed, got)
		}
	}
}

func TestImportRefuses(t *testing.T) {
	t.Parallel()
	const header = "Windows Registry Editor Version 5.00\n"
	_, hive := windowsRegistry(t)
	for want, data := range map[string]string{
		"does not start with":           "groups: []\n",
		"truncated":                     string(hive[:5000]),
		"not the registry of a cluster": header + `[HKEY_LOCAL_MACHINE\Cluster\Groups]`,
		"not an export":                 header + `[-HKEY_LOCAL_MACHINE\Cluster\Groups]`,
		"more than 1000000 keys":        header + `[HKEY_LOCAL_MACHINE\Cluster` + strings.Repeat(`\a`, maxRegFileKeys+1) + "]",
	} {
		if _, err := runImport(t, []byte(data)); exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// FuzzImport checks that apply can read whatever import prints.
func FuzzImport(f *testing.F) {
	text, hive := windowsRegistry(f)
	f.Add(text)
	f.Add(hive)
	f.Add(bytes.ReplaceAll(text, []byte("WinShop "), []byte("\n- \x1b[ #")))
	f.Add(bytes.ReplaceAll(text, []byte("WinShop Disk"), []byte("winshop ip")))
	f.Fuzz(func(t *testing.T, data []byte) {
		out, err := runImport(t, data)
		if err != nil {
			return
		}
		if _, err = manifest.Read(strings.NewReader(out), "-"); err != nil || strings.Contains(out, "\x1b") {
			t.Errorf("%v\n%s", err, out)
		}
	})
}
