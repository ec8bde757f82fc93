//go:build system || long

package drbddev

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/api/drbd"
	"clusd/internal/testkit/need"
	"clusd/internal/workload/drbd/rule"
)

const testMinor = 9871

func shell(t *testing.T, device, script string) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", script, "sh", device).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// blankBacking returns a loop device with the greatest size that a survey allows.
func blankBacking(t *testing.T) *Backing {
	t.Helper()
	need.Root(t, "loop devices")
	need.Programs(t, "drbdmeta", "losetup")
	loop := shell(t, filepath.Join(t.TempDir(), "disk"), "truncate -s 131073K $1; losetup --find --show $1")
	var s drbd.Survey
	err := surveyDevice(t.Context(), drbd.SurveyRequest{Device: loop}, &s)
	b := NewBacking(Layout{Path: loop, Minor: testMinor, Size: s.Size, Owner: Owner("data", "node1")})
	t.Cleanup(func() {
		b.Release()
		os.Remove(fmt.Sprintf("/var/lib/drbd/drbd-minor-%d.lkbd", testMinor))
		shell(t, loop, "losetup --detach $1")
	})
	if must(t, err); s.SectorSize != sectorSize {
		t.Errorf("the sectors have %d bytes", s.SectorSize)
	}
	return b
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (b *Backing) expect(t *testing.T, want rule.Backing) {
	t.Helper()
	if got, err := b.Inspect(t.Context()); got != want || err != nil {
		t.Fatalf("got %+v, %v; want %+v", got, err, want)
	}
}

const (
	format = "mkfs.ext4 -qF -E nodiscard $1 8M"
	grow   = "truncate -s +4M $(losetup -nO BACK-FILE $1); losetup --set-capacity $1"
)

func TestStampedDevice(t *testing.T) {
	b, ctx := blankBacking(t), t.Context()
	b.expect(t, rule.Backing{Content: rule.Blank})
	shell(t, b.Path, format)
	b.expect(t, rule.Backing{Content: rule.Foreign})
	must(t, b.Open(ctx, Opening{Count: 5, EmptySize: b.Size}))
	must(t, b.Advance(ctx, 5))
	must(t, b.Advance(ctx, 5)) // 6 is not recorded yet
	b.expect(t, rule.Backing{Content: rule.Stamped, Stamp: 6})
	must(t, b.MarkClosed(ctx))
	shell(t, b.Path, grow)
	b.expect(t, rule.Backing{Content: rule.Stamped, Stamp: 6, Closed: true})

	other := NewBacking(b.Layout)
	other.Owner = Owner("data", "node2")
	other.expect(t, rule.Backing{Content: rule.Foreign})

	shell(t, b.Path, "dd if=/dev/zero of=$1 bs=1M count=1 conv=fsync")
	b.expect(t, rule.Backing{Content: rule.Wiped})
	shell(t, b.Path, "blkdiscard -fz -o 130M $1")
	b.expect(t, rule.Backing{Content: rule.Blank, Marked: true})
	shell(t, b.Path, "mkswap $1") // the stamp is still there
	b.expect(t, rule.Backing{Content: rule.Foreign})
}

// The data of an adopted device reaches up to the metadata, and no stamp may touch it.
func TestAdoptedDevice(t *testing.T) {
	b, ctx := blankBacking(t), t.Context()
	b.Size, b.Adopts = b.Size+blockSize, true
	must(t, b.meta(ctx, "create-md", "--force"))
	must(t, b.meta(ctx, "--force", "set-gi", "1234:0:0:0:1:1"))
	sum := fmt.Sprintf("head -c %d $1 | cksum", b.Size)
	before := shell(t, b.Path, sum)
	b.expect(t, rule.Backing{Content: rule.Unstamped, Consistent: true})
	must(t, b.Open(ctx, Opening{Count: 1}))
	must(t, b.Advance(ctx, 1))
	b.expect(t, rule.Backing{Content: rule.Stamped, Consistent: true, Stamp: 1, Coarse: true})
	must(t, b.MarkClosed(ctx))
	shell(t, b.Path, grow)
	b.expect(t, rule.Backing{Content: rule.Stamped, Consistent: true, Stamp: 1, Coarse: true, Closed: true})
	must(t, b.Open(ctx, Opening{Count: 2}))
	b.expect(t, rule.Backing{Content: rule.Stamped, Consistent: true, Stamp: 2})
	if shell(t, b.Path, sum) != before {
		t.Error("the data has changed")
	}
}

func TestSurveyNamesData(t *testing.T) {
	b := blankBacking(t)
	survey := func() error { return surveyDevice(t.Context(), drbd.SurveyRequest{Device: b.Path}, &drbd.Survey{}) }
	for script, want := range map[string]string{
		format: "ext4", "mkswap $1": "swap", "echo text | dd of=$1 conv=fsync": "unknown",
		fmt.Sprintf("drbdmeta %d v08 $1 internal create-md --force", testMinor): "adopt",
	} {
		shell(t, b.Path, script)
		text := fmt.Sprint(survey())
		if !strings.Contains(text, want) {
			t.Fatalf("after %s: %s", script, text)
		}
		_, remedy, _ := strings.Cut(text, "erase it with ")
		shell(t, b.Path, remedy)
		must(t, survey())
	}
}
