// Package samba holds what clusd's two uses of Samba share: File Server resources, and the SMB
// server for management tools.
package samba

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// FileServerDir has a directory for each File Server resource that runs on this machine. Its
// smb.conf exists from before smbd starts until after smbd has ended.
const FileServerDir = "/run/clusd-fileserver"

// Standalone creates the state directories of a Samba below dir. It returns the first lines of an
// smb.conf for a stand-alone server that shares no state with any other Samba on the machine.
func Standalone(dir string) ([]string, error) {
	lines := []string{
		"[global]", "server role = standalone server", "disable netbios = yes", "load printers = no", "printcap name = /dev/null",
	}
	for _, d := range []struct{ parameter, name string }{
		{"private dir", "private"},
		{"lock directory", "lock"},
		{"state directory", "state"},
		{"cache directory", "cache"},
		{"pid directory", "pid"},
		{"ncalrpc dir", "ncalrpc"},
	} {
		path := filepath.Join(dir, d.name)
		if err := os.MkdirAll(path, 0o755); err != nil {
			return nil, err
		}
		lines = append(lines, d.parameter+" = "+path)
	}
	return lines, os.Chmod(filepath.Join(dir, "private"), 0o700)
}

// FileServerAt reports whether a File Server resource listens on an address, or is about to.
func FileServerAt(at netip.AddrPort) bool {
	servers, _ := os.ReadDir(FileServerDir) // it is missing until a File Server first starts
	return slices.ContainsFunc(servers, func(d os.DirEntry) bool {
		conf, _ := os.ReadFile(filepath.Join(FileServerDir, d.Name(), "smb.conf"))
		return slices.Contains(list(string(conf), "interfaces"), at.Addr().String()) &&
			slices.Contains(list(string(conf), "smb ports"), strconv.Itoa(int(at.Port())))
	})
}

// list returns the words of a parameter's last value in an smb.conf.
func list(conf, parameter string) (words []string) {
	for line := range strings.Lines(conf) {
		if name, value, _ := strings.Cut(line, "="); strings.EqualFold(strings.TrimSpace(name), parameter) {
			words = strings.Fields(strings.ReplaceAll(value, ",", " "))
		}
	}
	return words
}
