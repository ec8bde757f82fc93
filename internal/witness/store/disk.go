package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/internal/api/disks"
	"clusd/internal/api/location"
	"clusd/internal/host/blockdev"
	"clusd/internal/witness"
)

// disk is a raw block device.
type disk struct {
	name  string // a path, or a tag such as PARTUUID=
	found string // the device that has the tag; it is looked up again after any failure

	// writer stays open between writes. After each close of a device that was open for writing, udev
	// would send a change event and probe the device.
	writer *os.File
}

func (*disk) flaws(context.Context) ([]location.Flaw, error) { return nil, nil }

func (d *disk) with(ctx context.Context, m mode, fn func(file) error) (err error) {
	defer func() {
		if err != nil { // do not hold on to a device that is dead or has another use
			d.found = ""
			d.closeWriter()
		}
	}()
	path := d.name
	if tag := disks.TagOf(d.name); tag != "" {
		if d.found == "" || m == forFormat {
			if d.found, err = findTag(ctx, tag); err != nil {
				return err
			}
		}
		path = d.found
	}
	f, err := d.open(path, m)
	if err != nil {
		return err
	}
	opened := device{direct{f}}
	if m != forExchange {
		defer f.Close() //nolint:errcheck // writes are synchronous
	} else if err = opened.checkHeader(); err != nil { // the name may lead to another device by now
		return err
	}
	return fn(opened)
}

func (d *disk) closeWriter() {
	if d.writer != nil {
		_ = d.writer.Close() // writes are synchronous
		d.writer = nil
	}
}

func findTag(ctx context.Context, tag string) (string, error) {
	found, err := blockdev.FindTag(tag, func(args ...string) (string, error) { return blkid(ctx, args...) })
	switch {
	case err != nil:
		return "", err
	case len(found) == 0:
		return "", errors.New("this node sees no device with this tag")
	case len(found) > 1:
		return "", fmt.Errorf("the tag is ambiguous on this node (%s): use a link in /dev/disk/by-id", strings.Join(found, ", "))
	}
	return found[0], nil
}

// open opens the device at path. For an exchange it returns writer, which the caller must not close.
func (d *disk) open(path string, m mode) (*os.File, error) {
	named, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("this node does not see the device: %w", err)
	}
	if blockdev.Number(path) == "" {
		return nil, errors.New("it is not a block device")
	}
	if held, failed := d.writer.Stat(); failed != nil || !os.SameFile(held, named) {
		d.closeWriter()
	} else if m == forExchange {
		return d.writer, nil
	}
	flags := directFlags(m)
	if m == forFormat {
		flags |= os.O_EXCL
	}
	f, err := os.OpenFile(path, flags, 0)
	if errors.Is(err, unix.EBUSY) {
		return nil, errors.New("the device is in use: it is mounted, or part of another device")
	}
	if m == forExchange {
		d.writer = f
	}
	return f, err
}

// device is an open disk.
type device struct{ direct }

// read reports a device without a witness as missing, so that a tag is looked up again.
func (d device) read(size int) ([]byte, error) {
	image, err := d.direct.read(max(size, block))
	if _, bad := witness.ParseHeader(image); err == nil && errors.Is(bad, witness.ErrUnformatted) {
		return nil, errMissing
	}
	return image[:min(size, len(image))], err
}

func (d device) checkHeader() error {
	_, err := d.read(block)
	return err
}

// area returns the size of the device in decimal, or reads or writes after the witness.
func (d device) area(q request, data []byte) ([]byte, error) {
	end, err := d.Seek(0, io.SeekEnd)
	if err != nil || q.Op == opCapacity {
		return strconv.AppendInt(nil, end, 10), err
	}
	first, err := d.read(block)
	if err != nil {
		return nil, err
	}
	h, err := witness.ParseHeader(first)
	switch {
	case err != nil:
		return nil, err
	case q.Offset < int64(h.Size()) || q.Offset > end-q.Size || (q.Offset|q.Size)%block != 0:
		return nil, fmt.Errorf("%d bytes at offset %d are not whole blocks between the witness and the end of the device", q.Size, q.Offset)
	case q.Op == opWriteArea:
		return nil, d.write(data, q.Offset)
	}
	return d.readAt(q.Offset, int(q.Size))
}

// checkUnused returns an error unless the first size bytes may be overwritten. They must be empty
// or belong to a witness, and the device must have no other signature.
func (d device) checkUnused(ctx context.Context, size int) error {
	end, err := d.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if end < int64(size) {
		return fmt.Errorf("the device has %d bytes, and the witness needs %d", end, size)
	}
	// blkid reads through the page cache, which does not know what other nodes have written.
	if err = unix.Fadvise(int(d.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return fmt.Errorf("drop the cache of the device: %w", err)
	}
	out, err := blkid(ctx, "-p", "-o", "value", "-s", "TYPE", "-s", "PTTYPE", d.Name())
	if err != nil {
		return fmt.Errorf("look for signatures on the device: %w", err)
	}
	if found := strings.Fields(out); len(found) > 0 {
		return fmt.Errorf("the device has a signature of %s: a witness needs an empty disk or partition", strings.Join(found, " and "))
	}
	if err = d.checkHeader(); !errors.Is(err, errMissing) {
		return err
	}
	image, err := d.direct.read(size)
	if err != nil {
		return err
	}
	// A witness that has lost its header still has only zeros after the start of each sector.
	for at := 0; at+block <= len(image); at += block {
		if len(bytes.Trim(image[at+witness.MinSectorSize:at+block], "\x00")) > 0 {
			return fmt.Errorf("the device has unknown data: if nothing needs it, overwrite its first %d MiB with zeros", size>>20+1)
		}
	}
	return nil
}

// blkid runs blkid(8). It is no error if that finds nothing.
func blkid(ctx context.Context, args ...string) (string, error) {
	path, err := exec.LookPath("blkid")
	if err != nil {
		path = "/sbin/blkid"
	}
	out, err := exec.CommandContext(ctx, path, args...).Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		if exit.ExitCode() == blockdev.NoMatch && len(exit.Stderr) == 0 {
			return "", nil
		}
		return "", fmt.Errorf("blkid: %w: %s", err, bytes.TrimSpace(exit.Stderr))
	}
	return string(out), err
}
