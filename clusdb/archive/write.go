package archive

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"clusd/internal/host/atomicfile"
)

// The trailer is a skippable zstd frame (RFC 8878, 3.1.2) that ends the file. After trailerPrefix,
// which consists of the frame's magic, its length and a tag, comes the SHA-256 of all earlier frames.
const (
	trailerPrefix = "\x5c\x2a\x4d\x18" + "\x28\x00\x00\x00" + "CLUSBAK\x00"
	trailerSize   = len(trailerPrefix) + sha256.Size
)

// Member is a file to be put into an archive.
type Member struct {
	Name string
	Data []byte
}

// Encode returns an archive that is authenticated with key, the content of db.key. It completes m
// with the format, the key's fingerprint and the list of members. Error: ErrTooLarge.
func Encode(m *Manifest, key []byte, members []Member) ([]byte, error) {
	m.Format, m.KeyFingerprint, m.Members = Format, Fingerprint(key), nil
	for _, f := range members {
		sum := sha256.Sum256(f.Data)
		m.Members = append(m.Members, Entry{Name: f.Name, Size: int64(len(f.Data)), SHA256: hex.EncodeToString(sum[:])})
	}
	if err := checkEntries(m); err != nil {
		return nil, err
	}
	encoded, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, err
	}
	encoded = append(encoded, '\n')
	return pack(m.Time, append([]Member{{memberManifest, encoded}, {memberMAC, sign(key, encoded)}}, members...))
}

// pack returns the compressed tar file with its trailer.
func pack(modified time.Time, members []Member) ([]byte, error) {
	var out bytes.Buffer
	// One thread leaves the other processors to the node's work.
	zw, err := zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(maxWindow/8))
	if err != nil {
		return nil, err
	}
	tw := tar.NewWriter(zw)
	for _, f := range members {
		if err = tw.WriteHeader(&tar.Header{Name: f.Name, Size: int64(len(f.Data)), Mode: 0o600, ModTime: modified.Truncate(time.Second)}); err != nil {
			return nil, err
		}
		if _, err = tw.Write(f.Data); err != nil {
			return nil, err
		}
	}
	if err = errors.Join(tw.Close(), zw.Close()); err != nil {
		return nil, err
	}
	return appendTrailer(out.Bytes()), nil
}

func appendTrailer(frames []byte) []byte {
	sum := sha256.Sum256(frames)
	return append(append(frames, trailerPrefix...), sum[:]...)
}

// WriteFile stores an archive with mode 0600, replacing any file at path. The file gets its name
// only after it has been synced and read back, so a failure leaves an earlier file as it was.
func WriteFile(path string, data []byte) error {
	o := atomicfile.Options{Mode: 0o600, Concurrent: true}
	return o.Stream(path, func(f *os.File) error { return writeChecked(f, data) })
}

// CreateFile is like WriteFile, but fails with fs.ErrExist if the file exists.
func CreateFile(path string, data []byte) error {
	o := atomicfile.Options{Mode: 0o600, Concurrent: true, Exclusive: true}
	return o.Stream(path, func(f *os.File) error { return writeChecked(f, data) })
}

// writeChecked writes data to an empty file, syncs it and reads it back.
func writeChecked(f *os.File, data []byte) error {
	for part := range slices.Chunk(data, 4<<20) { // one large sync could delay a raft log on the same disk
		if _, err := f.Write(part); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
	}
	have := sha256.New()
	if _, err := io.Copy(have, io.NewSectionReader(f, 0, int64(len(data))+1)); err != nil {
		return err
	}
	if want := sha256.Sum256(data); !bytes.Equal(have.Sum(nil), want[:]) {
		return errors.New("the file differs from what was written to it")
	}
	return nil
}
