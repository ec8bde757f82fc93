package archive

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"
)

const zstdMagic = "\x28\xb5\x2f\xfd"

// ReadFile is Read for a file. Its errors name the file.
func ReadFile(path string, identities ...Identity) (*Archive, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read
	a, err := Read(f, identities...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return a, nil
}

// Read reads an archive and verifies all its checksums. It needs identities only if the whole file
// is encrypted. It does not check who wrote the archive: see Authenticate. Errors: ErrNotArchive,
// ErrCut, ErrDamaged, ErrNewer, ErrEncrypted, ErrTooLarge.
func Read(r io.Reader, identities ...Identity) (*Archive, error) {
	data, encrypted, err := load(r, identities)
	if err != nil {
		return nil, err
	}
	a := &Archive{members: map[string][]byte{}, encrypted: encrypted}
	if err = a.decode(data); err != nil {
		return nil, err
	}
	switch m := &a.Manifest; {
	case m.RecordFormat > RecordFormat:
		return nil, fmt.Errorf("%w: clusd %q wrote it with record format %d, and this program knows %d", ErrNewer, m.Program, m.RecordFormat, RecordFormat)
	case m.CommandVersion > CommandVersion:
		return nil, fmt.Errorf("%w: clusd %q wrote it with command version %d, and this program knows %d", ErrNewer, m.Program, m.CommandVersion, CommandVersion)
	}
	return a, nil
}

// Verify checks all checksums of an unencrypted archive without keeping its members. Unlike Read,
// it accepts any version of the records, so that a client can back up a newer cluster.
func Verify(data []byte) (*Manifest, error) {
	a := &Archive{}
	if err := a.decode(data); err != nil {
		return nil, err
	}
	return &a.Manifest, nil
}

// checkTrailer returns the compressed frames of a file if they match its trailer.
func checkTrailer(data []byte) ([]byte, error) {
	end := len(data) - trailerSize
	switch {
	case end >= 0 && bytes.HasPrefix(data[end:], []byte(trailerPrefix)):
		if sum := sha256.Sum256(data[:end]); !bytes.HasSuffix(data, sum[:]) {
			return nil, fmt.Errorf("%w: the file does not match its checksum", ErrDamaged)
		}
		return data[:end], nil
	case len(data) == 0:
		return nil, fmt.Errorf("%w: the file is empty", ErrCut)
	}
	if err := checkBeginning(data); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%w: there is no final checksum after %d bytes", ErrCut, len(data))
}

func decompress(frames []byte) (*zstd.Decoder, error) {
	return zstd.NewReader(bytes.NewReader(frames), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
}

// beginsOtherwise reports whether a compressed file provably is not the beginning of an archive.
func beginsOtherwise(data []byte) bool {
	zr, err := decompress(data)
	if err != nil {
		return false
	}
	defer zr.Close()
	first := make([]byte, len(memberManifest)) // a tar header begins with the name
	n, _ := io.ReadFull(zr, first)
	return string(first[:n]) != memberManifest[:n]
}

// decode fills a from a file. It keeps the members unless a.members is nil.
func (a *Archive) decode(data []byte) error {
	frames, err := checkTrailer(data)
	if err != nil {
		return err
	}
	zr, err := decompress(frames)
	if err != nil {
		return err
	}
	defer zr.Close()
	tr := tar.NewReader(io.LimitReader(zr, MaxSize+4*maxManifest)) // also bounds extended headers
	if a.encoded, err = readSmall(tr, memberManifest); err != nil {
		return err
	}
	if err = a.decodeManifest(); err != nil {
		return err
	}
	if a.mac, err = readSmall(tr, memberMAC); err != nil {
		return err
	}
	for _, e := range a.Manifest.Members {
		if err = a.readMember(tr, e); err != nil {
			return err
		}
	}
	if h, nextErr := tr.Next(); nextErr == nil {
		return fmt.Errorf("%w: the manifest does not list the member %.100q", ErrDamaged, h.Name)
	} else if !errors.Is(nextErr, io.EOF) {
		return fmt.Errorf("%w: after the last member: %w", ErrDamaged, nextErr)
	}
	if n, endErr := io.ReadFull(zr, make([]byte, 1)); n > 0 || !errors.Is(endErr, io.EOF) {
		return fmt.Errorf("%w: data follows the end of the tar file", ErrDamaged)
	}
	return nil
}

func (a *Archive) decodeManifest() error {
	var version struct{ Format int } // a later format may have changed all other fields
	if err := json.Unmarshal(a.encoded, &version); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, memberManifest, err)
	}
	if version.Format > Format {
		return fmt.Errorf("%w: it has format %d, and this program knows %d", ErrNewer, version.Format, Format)
	}
	if version.Format < 1 {
		return fmt.Errorf("%w: %s names no format", ErrNotArchive, memberManifest)
	}
	if err := json.Unmarshal(a.encoded, &a.Manifest); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, memberManifest, err)
	}
	return checkEntries(&a.Manifest)
}

// checkEntries checks the list of members in a manifest.
func checkEntries(m *Manifest) error {
	if len(m.Members) > maxMembers {
		return fmt.Errorf("%w: the manifest lists %d members", ErrDamaged, len(m.Members))
	}
	seen := map[string]bool{memberManifest: true, memberMAC: true}
	room := int64(MaxSize)
	for _, e := range m.Members {
		switch {
		case seen[e.Name]:
			return fmt.Errorf("%w: the member %.100q is repeated", ErrDamaged, e.Name)
		case e.Size < 0:
			return fmt.Errorf("%w: the member %.100q has a negative size", ErrDamaged, e.Name)
		case e.Size > room:
			return ErrTooLarge
		}
		seen[e.Name] = true
		room -= e.Size
	}
	if !seen[MemberSnapshot] {
		return fmt.Errorf("%w: the manifest does not list %s", ErrDamaged, MemberSnapshot)
	}
	return nil
}

// next advances to the next member, which must be the regular file name, and returns its size.
func next(tr *tar.Reader, name string) (int64, error) {
	h, err := tr.Next()
	switch {
	case errors.Is(err, io.EOF):
		return 0, fmt.Errorf("%w: the member %.100q is missing", ErrDamaged, name)
	case err != nil:
		return 0, fmt.Errorf("%w: member %.100q: %w", ErrDamaged, name, err)
	case h.Name != name:
		return 0, fmt.Errorf("%w: found the member %.100q in place of %.100q", ErrDamaged, h.Name, name)
	case h.Typeflag != tar.TypeReg || len(h.PAXRecords) > 0: // PAX records can describe a sparse file
		return 0, fmt.Errorf("%w: the member %.100q is not a plain file", ErrDamaged, name)
	}
	return h.Size, nil
}

// readSmall reads one of the two members that the manifest does not describe.
func readSmall(tr *tar.Reader, name string) ([]byte, error) {
	size, err := next(tr, name)
	if err != nil {
		return nil, err
	}
	if size > maxManifest {
		return nil, fmt.Errorf("%w: %s has %d bytes", ErrDamaged, name, size)
	}
	data, err := io.ReadAll(tr)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, name, err)
	}
	return data, nil
}

func (a *Archive) readMember(tr *tar.Reader, e Entry) error {
	size, err := next(tr, e.Name)
	if err != nil {
		return err
	}
	if size != e.Size {
		return fmt.Errorf("%w: the member %.100q has %d bytes, but the manifest says %d", ErrDamaged, e.Name, size, e.Size)
	}
	sum := sha256.New()
	if a.members == nil {
		_, err = io.Copy(sum, tr)
	} else {
		a.members[e.Name], err = io.ReadAll(io.TeeReader(tr, sum)) // allocates for data that exists, not for a claimed size
	}
	if err != nil {
		return fmt.Errorf("%w: member %.100q: %w", ErrDamaged, e.Name, err)
	}
	if hex.EncodeToString(sum.Sum(nil)) != e.SHA256 {
		return fmt.Errorf("%w: the member %.100q does not match its checksum", ErrDamaged, e.Name)
	}
	return nil
}
