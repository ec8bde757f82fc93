package regf

import (
	"bytes"
	"errors"
	"io"
)

// Load is Read for a stream. It checks the header first, and then reads only as many bytes as the
// header announces.
func Load(r io.Reader) (*Key, error) {
	header, err := io.ReadAll(io.LimitReader(r, blockSize))
	if err != nil {
		return nil, err
	}
	if err = checkBaseBlock(header); err != nil && !errors.Is(err, errTruncated) {
		return nil, err
	}
	if len(header) < blockSize {
		return Read(header)
	}
	data, err := io.ReadAll(io.MultiReader(bytes.NewReader(header), io.LimitReader(r, int64(le.Uint32(header[baseBinsSize:])))))
	if err != nil {
		return nil, err
	}
	return Read(data)
}
