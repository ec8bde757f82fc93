// Package crmclient makes the binary of a resource host act as Pacemaker's commands when it is
// started under one of their names. It only passes the arguments to the host. The commands are in
// resmon/internal/crm.
package crmclient

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
)

// Socket is the name of the host's socket, in the directory of the links.
const Socket = "socket"

// NotConnected is Pacemaker's exit code for a cluster that cannot be reached.
const NotConnected = 102

// Names returns the names of the commands. It includes those that clusd does not implement, so that
// an agent finds neither Pacemaker's own program nor none.
func Names() []string {
	return []string{
		"attrd_updater", "cibadmin", "crm_attribute", "crm_master", "crm_mon", "crm_node", "crm_resource", "pacemakerd",
		"cibsecret", "crm", "crm_diff", "crm_error", "crm_failcount", "crm_report", "crm_rule", "crm_shadow", "crm_simulate",
		"crm_standby", "crm_ticket", "crm_verify", "crmadmin", "pcs", "stonith_admin",
	}
}

// Run runs the command that args[0] names, and returns its exit code. If that is none of Names, it
// does nothing and returns false. The main function of a resource host's binary calls it first.
func Run(args []string) (code int, isCommand bool) {
	if len(args) == 0 {
		return 0, false
	}
	dir, name := os.Getenv("HA_SBIN_DIR"), args[0]
	if slash := strings.LastIndexByte(name, '/'); slash >= 0 { // this works without an environment
		dir, name = name[:slash], name[slash+1:]
	}
	if !slices.Contains(Names(), name) {
		return 0, false
	}
	return run(dir+"/"+Socket, name, args[1:]), true
}

// run runs a command in the host and returns its exit code.
func run(socket, name string, args []string) int {
	reply, err := exchange(socket, strings.Join(append([]string{name}, args...), "\x00"))
	if err != nil {
		_, _ = os.Stderr.WriteString(name + ": failed to reach the resource host of clusd: " + err.Error() + "\n")
		return NotConnected
	}
	stderr, stdout, _ := strings.Cut(string(reply[1:]), "\x00")
	_, _ = os.Stderr.WriteString(stderr)
	if _, err = os.Stdout.WriteString(stdout); err != nil && stdout != "" {
		return 1
	}
	return int(reply[0])
}

// exchange sends the command line, with NUL between the words. The reply is the exit code in one
// byte, the standard error, NUL and the standard output.
func exchange(socket, request string) ([]byte, error) {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, err
	}
	conn := os.NewFile(uintptr(fd), socket)
	defer conn.Close() //nolint:errcheck // a socket
	if err = syscall.Connect(fd, &syscall.SockaddrUnix{Name: socket}); err != nil {
		return nil, err
	}
	// A host that refuses the command replies without reading, so the write may fail.
	_, err = conn.WriteString(request)
	if err == nil {
		err = syscall.Shutdown(fd, syscall.SHUT_WR)
	}
	if err != nil && !errors.Is(err, syscall.EPIPE) {
		return nil, err
	}
	reply, err := io.ReadAll(conn)
	if slices.Contains(reply[min(1, len(reply)):], 0) && (err == nil || errors.Is(err, syscall.ECONNRESET)) {
		return reply, nil
	}
	if err == nil {
		err = errors.New("it closed the connection")
	}
	return nil, err
}
