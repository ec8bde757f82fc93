package samba

import "path/filepath"

// WinbindDir is the subdirectory in which a Samba with Environment looks for winbindd's socket.
const WinbindDir = "winbindd"

// Environment returns the variables that separate a Samba from the users of the machine. Through
// nss_wrapper, it reads the files passwd and group in dir. It reaches only a winbindd in WinbindDir.
func Environment(dir string) []string {
	return []string{
		"LD_PRELOAD=" + Library(WrapperLibrary),
		"NSS_WRAPPER_PASSWD=" + filepath.Join(dir, "passwd"),
		"NSS_WRAPPER_GROUP=" + filepath.Join(dir, "group"),
		// Samba does not document this variable, but the clients of winbindd have no other setting.
		// A Samba without a winbindd needs it too: with _NO_WINBINDD instead, version 4.22 would
		// not look up Unix users either.
		"SELFTEST_WINBINDD_SOCKET_DIR=" + filepath.Join(dir, WinbindDir),
	}
}

// MemberEnvironment is Environment for a member of a domain, which also gets users from its winbindd.
func MemberEnvironment(dir string) []string {
	return append(Environment(dir),
		"NSS_WRAPPER_MODULE_SO_PATH="+Library(WinbindLibrary), "NSS_WRAPPER_MODULE_FN_PREFIX=winbind")
}
