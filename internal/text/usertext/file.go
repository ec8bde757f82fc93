package usertext

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// headSize is how much of a file is inspected before the rest is read.
const headSize = 64 << 10

// File is an open file, or standard input, whose first bytes can be inspected before it is read.
type File struct {
	*bufio.Reader
	path string
	size int64     // the bytes left in a regular file; 0 if unknown
	own  io.Closer // nil for standard input
}

// Open opens a file. If stdin is not nil, the path "-" selects it.
func Open(stdin io.Reader, path string) (*File, error) {
	f, in := &File{path: path}, stdin
	if in == nil || path != "-" {
		opened, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		f.own, in = opened, opened
	}
	if file, ok := in.(*os.File); ok {
		info, err := file.Stat()
		if offset, unseekable := file.Seek(0, io.SeekCurrent); err == nil && unseekable == nil && info.Mode().IsRegular() {
			f.size = info.Size() - offset
		}
	}
	f.Reader = bufio.NewReaderSize(in, headSize)
	return f, nil
}

// Close closes the file, but not standard input. It cannot fail, because the file was only read.
func (f *File) Close() {
	if f.own != nil {
		_ = f.own.Close()
	}
}

// Head returns the first bytes of the file without consuming them.
func (f *File) Head() ([]byte, error) {
	head, err := f.Peek(headSize)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return head, err
}

// Bytes reads a file of at most limit bytes. It refuses a larger regular file without reading it.
func (f *File) Bytes(limit int) ([]byte, error) {
	if f.size > int64(limit) {
		return nil, f.tooLarge(limit)
	}
	data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(data) > limit {
		return nil, f.tooLarge(limit)
	}
	return data, nil
}

// Text is like Bytes, but also refuses a long binary file from its first bytes.
func (f *File) Text(limit int) ([]byte, error) {
	if limit <= headSize || f.size > int64(limit) {
		return f.Bytes(limit)
	}
	head, err := f.Head()
	if err != nil {
		return nil, err
	}
	if i := bytes.IndexByte(head, 0); i >= 0 && len(head) == headSize && utf16Order(head) == nil {
		_, err = ToUTF8(head[:i+1])
		return nil, InFile(f.path, err)
	}
	if len(head) < headSize { // a terminal reports its end only once
		return bytes.Clone(head), nil
	}
	return f.Bytes(limit)
}

func (f *File) tooLarge(limit int) error {
	return fmt.Errorf("%s: the file is larger than the limit of %s", f.path, size(limit))
}

// Load returns the undecoded bytes of a text file of at most limit bytes. If stdin is not nil, the
// path "-" selects it. Errors name the file.
func Load(stdin io.Reader, path string, limit int) ([]byte, error) {
	f, err := Open(stdin, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Text(limit)
}

// LoadBinary is Load for a file that need not be text.
func LoadBinary(path string, limit int) ([]byte, error) {
	f, err := Open(nil, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Bytes(limit)
}
