package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

var testKey = bytes.Repeat([]byte{7}, keySize)

func sample(tb testing.TB) []byte {
	tb.Helper()
	m := &Manifest{Cluster: "CLUS1", ClusterID: "id-1", Index: 42, Time: time.Unix(1e9, 0), RecordFormat: 1, CommandVersion: 1}
	data, err := Encode(m, testKey, []Member{{MemberSnapshot, bytes.Repeat([]byte("records"), 100)}, {MemberHive, []byte("hive")}})
	if err != nil {
		tb.Fatal(err)
	}
	return data
}

func read(data []byte, identities ...Identity) (*Archive, error) {
	return Read(bytes.NewReader(data), identities...)
}

func mustRead(tb testing.TB, data []byte) *Archive {
	tb.Helper()
	a, err := read(data)
	if err != nil {
		tb.Fatal(err)
	}
	return a
}

func TestEveryFlippedBitIsRefused(t *testing.T) {
	data := sample(t)
	for bit := range 8 * len(data) {
		want := ErrDamaged
		if at := bit/8 - (len(data) - trailerSize); at >= 0 && at < len(trailerPrefix) {
			want = ErrCut
		}
		data[bit/8] ^= 1 << (bit % 8)
		if _, err := read(data); !errors.Is(err, want) {
			t.Fatalf("bit %d of %d bytes: %v", bit, len(data), err)
		}
		data[bit/8] ^= 1 << (bit % 8)
	}
	mustRead(t, data)
}

func TestEveryCutIsRefused(t *testing.T) {
	data := sample(t)
	for n := range len(data) + 2 {
		if _, err := read(append(data, 0)[:n]); n != len(data) && !errors.Is(err, ErrCut) {
			t.Fatalf("%d bytes of %d: %v", n, len(data), err)
		}
	}
}

// repack returns the sample with other members or another manifest, and a valid trailer.
func repack(tb testing.TB, edit func(m *Manifest), change func(members []Member) []Member) []byte {
	tb.Helper()
	a := mustRead(tb, sample(tb))
	if edit != nil {
		edit(&a.Manifest)
		a.encoded, _ = json.Marshal(a.Manifest)
	}
	members := []Member{{memberManifest, a.encoded}, {memberMAC, a.mac}, {MemberSnapshot, a.Member(MemberSnapshot)}, {MemberHive, a.Member(MemberHive)}}
	if change != nil {
		members = change(members)
	}
	data, err := pack(time.Unix(0, 0), members)
	if err != nil {
		tb.Fatal(err)
	}
	return data
}

func compress(data []byte) []byte {
	zw, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	return zw.EncodeAll(data, nil)
}

func TestRefusals(t *testing.T) {
	manifest := func(edit func(*Manifest)) []byte { return repack(t, edit, nil) }
	members := func(change func([]Member) []Member) []byte { return repack(t, nil, change) }
	replace := func(i int, data string) []byte {
		return members(func(list []Member) []Member { list[i].Data = []byte(data); return list })
	}
	whole := sample(t)
	for _, c := range []struct {
		data []byte
		want error
		text string
	}{
		{[]byte("groups: []\n"), ErrNotArchive, "not compressed with zstd"},
		{compress([]byte("some other compressed file")), ErrNotArchive, "does not begin with manifest.json"},
		{replace(0, `{}`), ErrNotArchive, "names no format"},
		{replace(0, `{"format": 2, "members": "have changed"}`), ErrNewer, "format 2"},
		{manifest(func(m *Manifest) { m.RecordFormat++ }), ErrNewer, "record format 2"},
		{manifest(func(m *Manifest) { m.CommandVersion = CommandVersion + 1 }), ErrNewer, "command version"},
		{manifest(func(m *Manifest) { m.Members[1].Size = MaxSize }), ErrTooLarge, ""},
		{manifest(func(m *Manifest) { m.Members[1].Size = -1 }), ErrDamaged, "negative size"},
		{manifest(func(m *Manifest) { m.Members = m.Members[1:] }), ErrDamaged, "does not list database.snap"},
		{manifest(func(m *Manifest) { m.Members[1].Name = MemberSnapshot }), ErrDamaged, "is repeated"},
		{replace(0, `{`), ErrDamaged, "manifest.json"},
		{replace(0, strings.Repeat(" ", maxManifest+1)), ErrDamaged, "manifest.json has"},
		{replace(3, "HIVE"), ErrDamaged, `"CLUSDB" does not match its checksum`},
		{replace(3, "hive and more"), ErrDamaged, "but the manifest says 4"},
		{members(func(l []Member) []Member { return l[:3] }), ErrDamaged, `"CLUSDB" is missing`},
		{members(func(l []Member) []Member { return slices.Delete(l, 1, 2) }), ErrDamaged, `in place of "manifest.mac"`},
		{members(func(l []Member) []Member { return append(l, l[3]) }), ErrDamaged, "does not list the member"},
		{members(func(l []Member) []Member { return append(l, Member{Name: "../extra"}) }), ErrDamaged, "does not list the member"},
		{appendTrailer(append(whole[:len(whole)-trailerSize], compress([]byte("more"))...)), ErrDamaged, "data follows"},
	} {
		if _, err := read(c.data); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("got %v, want %v: %s", err, c.want, c.text)
		}
	}
	if _, err := Verify(manifest(func(m *Manifest) { m.CommandVersion = CommandVersion + 1 })); err != nil {
		t.Errorf("a client cannot fetch the backup of a newer cluster: %v", err)
	}
}

func TestAuthenticate(t *testing.T) {
	a := mustRead(t, sample(t))
	if err := errors.Join(a.Authenticate(testKey), a.Manifest.CheckCluster("ID-1")); err != nil {
		t.Error(err)
	}
	for _, err := range []error{a.Authenticate(make([]byte, keySize)), a.Manifest.CheckCluster("id-2")} {
		if !errors.Is(err, ErrForeign) {
			t.Errorf("another cluster: %v", err)
		}
	}
	if err := mustRead(t, repack(t, func(m *Manifest) { m.Index++ }, nil)).Authenticate(testKey); !errors.Is(err, ErrForged) {
		t.Errorf("a changed manifest: %v", err)
	}
}

// age-keygen 1.4 makes a post-quantum key by default.
func TestPostQuantumRecipientGetsAdvice(t *testing.T) {
	id, _ := age.GenerateHybridIdentity()
	if err := CheckRecipient(id.Recipient().String()); err == nil || !strings.Contains(err.Error(), "age-keygen -pq=false") {
		t.Errorf("the error is %v", err)
	}
}

func TestEncryptedFile(t *testing.T) {
	id, _ := age.GenerateX25519Identity()
	other, _ := age.GenerateX25519Identity()
	data, err := Encrypt(sample(t), []string{id.Recipient().String()})
	if err != nil {
		t.Fatal(err)
	}
	for _, identities := range [][]Identity{nil, {other}} {
		if _, err = read(data, identities...); !errors.Is(err, ErrEncrypted) {
			t.Errorf("with %d other identities: %v", len(identities), err)
		}
	}
	if _, err = read(data[:len(data)-1], id); !errors.Is(err, ErrDamaged) {
		t.Errorf("cut: %v", err)
	}
	if a, readErr := read(data, other, id); readErr != nil || !a.WasEncrypted() || string(a.Member(MemberHive)) != "hive" {
		t.Errorf("with its identity: %v", readErr)
	}
}

// Every release reads the archive that the first one wrote.
func TestFormat1(t *testing.T) {
	data, err := os.ReadFile("testdata/format1.clusbak")
	if err != nil || fmt.Sprintf("%x", sha256.Sum256(data)) != "83b5df6992d50374212620a4198990716aea264645285d8a4a5c065bea078e2e" {
		t.Fatalf("the archive of format 1 must not change: %v", err)
	}
	a := mustRead(t, data)
	if m := a.Manifest; m.Format != 1 || m.Cluster != "DEMO" || m.Epoch != 1 || m.Index != 62 || len(m.Nodes) != 3 || len(m.Members) != 5 {
		t.Errorf("manifest: %+v", m)
	}
	want, keyErr := ReadKey("testdata/format1.key")
	identities, err := ReadIdentities("testdata/format1.identity")
	if err = errors.Join(err, keyErr); err != nil {
		t.Fatal(err)
	}
	key, keyErr := a.Key(identities...)
	node, err := a.Decrypt(MemberNode, identities...)
	if err = errors.Join(err, keyErr); err != nil || !bytes.Equal(key, want) || !bytes.Contains(node, []byte("name: NODE1")) {
		t.Errorf("the encrypted members differ: %v", err)
	}
}

func TestFileName(t *testing.T) {
	m := Manifest{Cluster: "-../a b\n", Time: time.Unix(1e9, 0), Index: 5}
	if got := m.FileName(); got != "___a_b_-20010909T014640Z-5.clusbak" {
		t.Error(got)
	}
}

func TestWriteFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a"+Extension)
	if err := errors.Join(CreateFile(path, []byte("first")), WriteFile(path, []byte("second"))); err != nil {
		t.Fatal(err)
	}
	if err := CreateFile(path, []byte("third")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("create an existing file: %v", err)
	}
	data, _ := os.ReadFile(path)
	info, _ := os.Stat(path)
	if files, _ := os.ReadDir(dir); len(files) != 1 || string(data) != "second" || info.Mode().Perm() != 0o600 {
		t.Errorf("files %v, content %q, mode %v", files, data, info.Mode())
	}
}

// FuzzRead reads its input as a file, as the frames before a valid trailer, and as the tar file in
// them. Random changes would otherwise never get past the trailer.
func FuzzRead(f *testing.F) {
	whole := sample(f)
	frames := whole[:len(whole)-trailerSize]
	zr, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	defer zr.Close()
	plain, err := zr.DecodeAll(frames, nil)
	if err != nil {
		f.Fatal(err)
	}
	for _, seed := range [][]byte{whole, frames, plain, []byte(ageMagic + "v1\n")} {
		f.Add(seed)
	}
	id, _ := age.GenerateX25519Identity()
	want := mustRead(f, whole)
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, file := range [][]byte{data, appendTrailer(slices.Clone(data)), appendTrailer(compress(data))} {
			a, readErr := read(file, id)
			if readErr != nil || a.Authenticate(testKey) != nil {
				continue
			}
			if !bytes.Equal(a.encoded, want.encoded) || !bytes.Equal(a.Member(MemberSnapshot), want.Member(MemberSnapshot)) {
				t.Errorf("a changed archive is authentic: %+v", a.Manifest)
			}
		}
	})
}
