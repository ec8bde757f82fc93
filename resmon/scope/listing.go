package scope

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"strconv"

	"golang.org/x/sys/unix"
)

// listing maps processes to the inode numbers of their directories in /proc. A process that reuses a
// PID gets another number, so a listing identifies processes without reading them. 0 means unknown.
type listing map[int]uint64

// relatives returns the inode numbers of a process, its parent and the leader of its session.
func (l listing) relatives(p *proc) [3]uint64 {
	return [3]uint64{l[p.pid], l[p.parent], l[p.session]}
}

// listProc lists all processes. Package os does not return the inode numbers of a directory's entries.
func listProc() (listing, error) {
	fd, err := unix.Open("/proc", unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: "/proc", Err: err}
	}
	defer unix.Close(fd) //nolint:errcheck // only read
	list, buf := listing{}, make([]byte, 32<<10)
	for {
		n, err := unix.Getdents(fd, buf)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return nil, &fs.PathError{Op: "read", Path: "/proc", Err: err}
		case n == 0:
			return list, nil
		default:
			list.add(buf[:n])
		}
	}
}

// add adds the processes among the entries that getdents64(2) has returned.
func (l listing) add(entries []byte) {
	const sizeAt, nameAt = 16, 19 // offsets in struct linux_dirent64, which begins with the inode number
	for len(entries) > nameAt {
		size := int(binary.NativeEndian.Uint16(entries[sizeAt:]))
		if size <= nameAt || size > len(entries) {
			return
		}
		name, _, _ := bytes.Cut(entries[nameAt:size], []byte{0})
		if pid, err := strconv.Atoi(string(name)); err == nil && pid > 0 {
			inode := binary.NativeEndian.Uint64(entries)
			if inode == 1 { // the kernel could not create the inode
				inode = 0
			}
			l[pid] = inode
		}
		entries = entries[size:]
	}
}
