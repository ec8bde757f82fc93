package main

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const sambaConfig = `[global]
server role = standalone server
workgroup = PEER
interfaces = ADDR/8
bind interfaces only = yes
private dir = DIR
lock directory = DIR
state directory = DIR
cache directory = DIR
pid directory = DIR
ncalrpc dir = DIR/ncalrpc
log file = DIR/log
passdb backend = tdbsam:DIR/passdb
rpc start on demand helpers = no
`

// errNoPeer means that Samba cannot be measured on this machine.
var errNoPeer = errors.New("skipping Samba's RPC server: it requires root and the samba package")

// startSamba runs Samba's RPC server with its state in dir. It is the baseline for the operations
// that every RPC server supports.
func startSamba(addr, dir string) (*server, error) {
	found, err := filepath.Glob("/usr/libexec/samba/samba-dcerpcd")
	if err != nil || len(found) == 0 || os.Getuid() != 0 {
		return nil, errNoPeer
	}
	config := filepath.Join(dir, "smb.conf")
	if err := os.WriteFile(config, []byte(strings.NewReplacer("ADDR", addr, "DIR", dir).Replace(sambaConfig)), 0o600); err != nil {
		return nil, err
	}
	add := exec.Command("smbpasswd", "-c", config, "-a", "-s", user)
	add.Stdin = strings.NewReader(password + "\n" + password + "\n")
	if out, err := add.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("smbpasswd: %w: %s", err, out)
	}
	return spawn(exec.Command(found[0], "-F", "--libexec-rpcds", "--ready-signal-fd=1", "-s", config), func(r *bufio.Reader) (string, error) {
		_, err := r.ReadByte()
		return net.JoinHostPort(addr, "135"), err // its endpoint mapper
	})
}
