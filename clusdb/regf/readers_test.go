//go:build system || long

package regf

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

func hiveFile(t *testing.T, root *Key) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "hive")
	if err := os.WriteFile(path, encode(t, root), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func output(t *testing.T, program string, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "LC_ALL=C.UTF-8"), &stderr
	out, err := cmd.Output()
	if err != nil || stderr.Len() > 0 {
		t.Fatalf("%s %q: %v: %s", program, args, err, &stderr)
	}
	return out
}

// preorder returns one text for each key, in the order of the hive.
func preorder(k *Key, texts func(*Key) []string) []string {
	all := texts(k)
	for _, sub := range k.SubKeys {
		all = append(all, preorder(sub, texts)...)
	}
	return all
}

func submatches(pattern string, text []byte) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
		found = append(found, string(m[1]))
	}
	return found
}

func TestHivexReadsHive(t *testing.T) {
	need.Programs(t, "hivexml", "hivexget")
	tree := sortTree(largeTree(t))
	path := hiveFile(t, tree)
	xml := output(t, "hivexml", path)
	want := preorder(tree, func(k *Key) []string { return []string{k.Name} })
	if got := submatches(`<node name="([^"]*)"`, xml); !slices.Equal(got, want) {
		t.Errorf("hivexml lists %d keys, which differ from the %d written", len(got), len(want))
	}
	if n := bytes.Count(xml, []byte("<mtime>2024-02-29T12:30:45Z</mtime>")); n != len(want)+1 {
		t.Errorf("%d keys and headers have the right time, want %d", n, len(want)+1)
	}
	for _, v := range tree.Find("sizes").Values {
		if got := output(t, "hivexget", path, "sizes", v.Name); !bytes.Equal(got, v.Data) {
			t.Errorf("hivexget returns other data for %s (%d bytes)", v.Name, len(got))
		}
	}
	if got := string(output(t, "hivexget", hiveFile(t, smallTree(t)), `\`)); got != "\"z\"=dword:00000001\n\"@\"=\"hi\"\n\"empty\"=hex(3):\n" {
		t.Errorf("hivexget lists:\n%s", got)
	}
}

func TestLibregfReadsHive(t *testing.T) {
	need.Programs(t, "regfinfo", "regfexport")
	tree := sortTree(largeTree(t))
	path := hiveFile(t, tree)
	if info := string(output(t, "regfinfo", path)); !strings.Contains(info, "1.5") || strings.Contains(info, "corrupted") {
		t.Errorf("regfinfo prints:\n%.500s", info)
	}
	want := preorder(tree, func(k *Key) []string {
		lines := []string{k.Name}
		for _, v := range k.Values {
			lines = append(lines, v.Name, fmt.Sprint(len(v.Data)))
		}
		return lines
	})
	if got := submatches(`(?m)^(?:Key:|Name:|Value: \d+|Data size:) (.*)$`, output(t, "regfexport", path)); !slices.Equal(got, want) {
		t.Errorf("regfexport lists %d items that end with %q, want %d", len(got), got[max(0, len(got)-25):], len(want))
	}
}
