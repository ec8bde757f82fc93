package samba

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Process is a process of smbd.
type Process struct {
	PID int
	// Listener means that it is the first process of its server, which serves no client itself.
	Listener bool
	// Outdated means that its program was removed or replaced after its start.
	Outdated bool
}

// Processes returns the processes of one smbd, without running any program. database is the path of
// that server's share_info.tdb, which smbd opens before it listens and never closes. The arguments
// would not do, because later versions of smbd overwrite them.
func Processes(database string) (list []Process) {
	file, err := os.Stat(database)
	if err != nil {
		return nil // the server has never started
	}
	entries, _ := os.ReadDir("/proc") // no node works without it
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		dir := filepath.Join("/proc", entry.Name())
		program, _ := os.Readlink(filepath.Join(dir, "exe")) // it may have ended
		program, outdated := strings.CutSuffix(program, " (deleted)")
		if filepath.Base(program) != "smbd" || !hasOpen(dir, file) {
			continue
		}
		group, _ := unix.Getpgid(pid) // it may have ended
		list = append(list, Process{PID: pid, Listener: group == pid, Outdated: outdated})
	}
	return list
}

// hasOpen reports whether the process of a directory in /proc has a file open. It compares the name
// first, because the other files may be on a disk that hangs.
func hasOpen(process string, file os.FileInfo) bool {
	descriptors, _ := os.ReadDir(filepath.Join(process, "fd")) // it may have ended
	return slices.ContainsFunc(descriptors, func(d os.DirEntry) bool {
		link := filepath.Join(process, "fd", d.Name())
		target, _ := os.Readlink(link) // it may have been closed
		if filepath.Base(target) != file.Name() {
			return false
		}
		open, err := os.Stat(link)
		return err == nil && os.SameFile(open, file)
	})
}
