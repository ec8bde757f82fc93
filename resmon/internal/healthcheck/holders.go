package healthcheck

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// holder is a process that has a listening socket open.
type holder struct {
	process string // its directory in /proc
	file    string // the link of its descriptor
	socket  string // the target of that link
}

// The kernel's functions in which a thread sleeps, as /proc shows them.
var (
	waitsForClients = regexp.MustCompile(`poll|select|accept`)
	isStopped       = regexp.MustCompile(`signal_stop|ptrace_stop|freezer|refrigerator|get_signal`)
)

// findHolders returns the processes that serve the sockets with these inodes. It leaves out those
// whose state says nothing about the server: systemd keeps a socket that it has passed on, and
// Docker's proxy stands in for a container whose clients bypass it.
func findHolders(inodes []uint32) (list []holder) {
	var wanted []string
	for _, inode := range inodes {
		wanted = append(wanted, fmt.Sprintf("socket:[%d]", inode))
	}
	for _, process := range entries("/proc") {
		for _, file := range entries(filepath.Join(process, "fd")) {
			socket, _ := os.Readlink(file) // it may be closed by now
			if slices.Contains(wanted, socket) && readText(process, "comm") != "docker-proxy" {
				list = append(list, holder{process, file, socket})
				break
			}
		}
	}
	if len(list) > 1 {
		return slices.DeleteFunc(list, func(h holder) bool { return h.process == "/proc/1" })
	}
	return list
}

func (h holder) holds() bool {
	socket, _ := os.Readlink(h.file) // the process may have ended
	return socket == h.socket
}

// awaitClients reports whether a thread of the processes waits for a network event, and none of
// them is stopped or frozen.
func awaitClients(holders []holder) (waits bool) {
	for _, h := range holders {
		if !h.holds() {
			continue
		}
		if isStopped.MatchString(readText(h.process, "wchan")) {
			return false
		}
		waits = waits || slices.ContainsFunc(entries(filepath.Join(h.process, "task")), func(thread string) bool {
			return waitsForClients.MatchString(readText(thread, "wchan"))
		})
	}
	return waits
}

// entries returns the paths of the numbered entries of a directory, or none if it is unreadable.
func entries(dir string) (paths []string) {
	list, _ := os.ReadDir(dir)
	for _, entry := range list {
		if name := entry.Name(); name[0] >= '0' && name[0] <= '9' {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// readText returns "" for a file that is unreadable.
func readText(dir, name string) string {
	data, _ := os.ReadFile(filepath.Join(dir, name))
	return strings.TrimSpace(string(data))
}
