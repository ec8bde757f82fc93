package samba

import "path/filepath"

// The libraries through which a Samba finds users that the machine does not have.
const (
	WrapperLibrary = "libnss_wrapper.so"
	WinbindLibrary = "libnss_winbind.so.2"
)

// Library returns the path of a shared library, or "" if it is not installed.
func Library(name string) string {
	for _, dir := range []string{"/usr/lib64", "/usr/lib/*64*", "/usr/lib/*", "/usr/lib", "/lib/*", "/usr/local/lib"} {
		if found, _ := filepath.Glob(filepath.Join(dir, name)); found != nil { // only a bad pattern is an error
			return found[0]
		}
	}
	return ""
}
