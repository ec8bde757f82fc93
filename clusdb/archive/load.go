package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"filippo.io/age"
)

// This file reads the bytes of an archive. It refuses another file from its size or its first
// bytes, so that a wrong file name cannot use up the memory of a small node.

// headSize is how much of a file is inspected first. It holds a whole zstd block of 128 KiB.
const headSize = 256 << 10

// Begins reports whether a file that begins with head may be an archive, encrypted or not.
func Begins(head []byte) bool { return isEncrypted(head) || isCompressed(head) }

func isCompressed(head []byte) bool {
	return bytes.HasPrefix([]byte(zstdMagic), head[:min(len(head), len(zstdMagic))])
}

// load returns the bytes of an archive, decrypted if the whole file was encrypted.
func load(r io.Reader, identities []Identity) (data []byte, encrypted bool, err error) {
	if f, ok := r.(*os.File); ok {
		if info, failed := f.Stat(); failed == nil && info.Mode().IsRegular() && info.Size() > MaxSize {
			return nil, false, ErrTooLarge
		}
	}
	in := bufio.NewReaderSize(r, headSize)
	head, err := in.Peek(headSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, false, err
	}
	if !isEncrypted(head) {
		data, err = loadPlain(in)
		return data, false, err
	}
	switch {
	case len(identities) == 0:
		return nil, true, fmt.Errorf("%w: give the age identity that it was encrypted to", ErrEncrypted)
	case len(head) == headSize && !bytes.Contains(head, []byte("\n---")):
		return nil, true, fmt.Errorf("%w: decrypt: the header has no end", ErrDamaged)
	}
	plain, err := age.Decrypt(io.LimitReader(in, MaxSize+1), identities...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, true, fmt.Errorf("%w: %w", ErrEncrypted, errNoIdentity)
	}
	if err != nil {
		return nil, true, decryptError(err)
	}
	data, err = loadPlain(bufio.NewReaderSize(decrypted{plain}, headSize))
	return data, true, err
}

// decrypted reports the errors of a decryption as damage.
type decrypted struct{ plain io.Reader }

func (d decrypted) Read(p []byte) (int, error) {
	n, err := d.plain.Read(p)
	if err != nil && err != io.EOF { //nolint:errorlint // only the bare error is the regular end
		err = decryptError(err)
	}
	return n, err
}

func decryptError(err error) error { return fmt.Errorf("%w: decrypt: %w", ErrDamaged, err) }

// loadPlain returns the bytes of an archive that is not encrypted.
func loadPlain(in *bufio.Reader) ([]byte, error) {
	head, err := in.Peek(headSize)
	if errors.Is(err, io.EOF) {
		return head, nil
	}
	if err != nil {
		return nil, err
	}
	if err = checkBeginning(head); err != nil {
		return nil, err
	}
	limit := sizeLimit(head)
	data, err := io.ReadAll(io.LimitReader(in, limit+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > MaxSize:
		return nil, ErrTooLarge
	case int64(len(data)) > limit:
		return nil, fmt.Errorf("%w: the file is longer than its manifest says", ErrDamaged)
	}
	return data, nil
}

// checkBeginning refuses a file that provably is not the beginning of an archive.
func checkBeginning(head []byte) error {
	switch {
	case !isCompressed(head):
		return fmt.Errorf("%w: the file is not compressed with zstd", ErrNotArchive)
	case beginsOtherwise(head):
		return fmt.Errorf("%w: the file does not begin with %s", ErrNotArchive, memberManifest)
	}
	return nil
}

// sizeLimit returns how long the archive that begins with head can be. That is MaxSize if head has no
// readable manifest.
func sizeLimit(head []byte) int64 {
	zr, err := decompress(head)
	if err != nil {
		return MaxSize
	}
	defer zr.Close()
	var a Archive
	if a.encoded, err = readSmall(tar.NewReader(zr), memberManifest); err != nil || a.decodeManifest() != nil {
		return MaxSize
	}
	limit := int64(4 * maxManifest) // the manifest, its MAC and the tar headers
	for _, e := range a.Manifest.Members {
		limit += e.Size + e.Size/64 // zstd adds much less to data that it cannot compress
	}
	return min(limit, MaxSize)
}
