package agent

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
)

// stampOwnFiles returns a text that changes whenever one of the administrator's files of TLS does.
// PostgreSQL reads them only when it starts or reloads.
func (t tlsConfig) stampOwnFiles(d pgdata.Directory, c pgconf.Choices) string {
	if !c.Enables("ssl") && !t.switchesOn(c) {
		return ""
	}
	names := []string{c.Value("ssl_ca_file"), c.Value("ssl_crl_file"), c.Value("ssl_dh_params_file")}
	if !t.issues(d, c) {
		names = append(names, cmp.Or(c.Value("ssl_cert_file"), "server.crt"), cmp.Or(c.Value("ssl_key_file"), "server.key"))
	}
	if dir := c.Value("ssl_crl_dir"); dir != "" {
		entries, _ := os.ReadDir(pgconf.Absolute(d.Path(), dir)) // the trial reports the fault
		for _, e := range entries {
			names = append(names, filepath.Join(dir, e.Name()))
		}
	}
	var stamp strings.Builder
	for _, name := range names {
		var info unix.Stat_t
		if name != "" && unix.Stat(pgconf.Absolute(d.Path(), name), &info) == nil {
			fmt.Fprintln(&stamp, name, info.Dev, info.Ino, info.Size, info.Ctim) // a corrected mode counts too
		}
	}
	return stamp.String()
}
