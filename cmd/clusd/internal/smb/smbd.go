package smb

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/samba"
	"clusd/internal/text/usertext"
)

// ShareName is the name of the share of logs.
const ShareName = "ClusterLogs"

// minFreeBytes is the space that must be free in runtimeDir, which resources need too.
const minFreeBytes = 16 << 20

// firstMatch returns the first file that matches one of the patterns, or "".
func firstMatch(patterns ...string) string {
	for _, p := range patterns {
		if found, _ := filepath.Glob(p); found != nil { // only a bad pattern is an error
			return found[0]
		}
	}
	return ""
}

func smbdPath() string {
	return firstMatch("/usr/sbin/smbd", "/usr/bin/smbd", "/usr/local/sbin/smbd", "/usr/local/samba/sbin/smbd")
}

// Installed reports whether the machine has smbd.
func Installed() bool { return smbdPath() != "" }

// checkSamba returns an error if the machine lacks something that smbd needs here.
func checkSamba(ctx context.Context) error {
	switch {
	case !Installed():
		return errors.New("smbd is not installed: install samba")
	case samba.Library(samba.WrapperLibrary) == "":
		return errors.New("nss_wrapper is not installed: install libnss-wrapper")
	}
	options, err := exec.CommandContext(ctx, smbdPath(), "--build-options").Output()
	if err != nil {
		return fmt.Errorf("smbd --build-options: %w", err)
	}
	if !bytes.Contains(options, []byte("HAVE_JANSSON")) {
		return errors.New("this smbd was built without JSON audit logs, so clusd could not see its logons")
	}
	return nil
}

// configure writes the files of the connection's smbd to dir. The share is reached by a link,
// because smb.conf cannot quote its path.
func (c *conn) configure(dir string) error {
	var space unix.Statfs_t
	if err := unix.Statfs(dir, &space); err == nil && space.Bavail*uint64(space.Bsize) < minFreeBytes { //nolint:gosec // a block size is positive
		return fmt.Errorf("less than %d MiB are free in %s", minFreeBytes>>20, runtimeDir)
	}
	lines, err := samba.Standalone(dir)
	if err != nil {
		return err
	}
	protocol, ntlm := "SMB2_02", "disabled"
	if c.cfg.SMB1 {
		protocol = "NT1"
	}
	if c.cfg.Accounts != nil {
		ntlm = "ntlmv2-only"
	}
	lines = append(lines,
		"netbios name = "+c.cfg.Name, "server min protocol = "+protocol, "server signing = mandatory",
		"ntlm auth = "+ntlm, "restrict anonymous = 2", "map to guest = never", "guest account = nobody",
		"passdb backend = smbpasswd:"+dir+"/smbpasswd", "username map = "+dir+"/usermap", "valid users = "+c.users.valid(),
		"log file = "+dir+"/log.smbd", "max log size = 64", "log level = 1 auth_json_audit:5@/proc/self/fd/3",
		"external_rpc_pipe:socket_dir = "+dir, "rpc start on demand helpers = no",
		"server multi channel support = no", "change notify = no", "host msdfs = no", "usershare max shares = 0",
		fmt.Sprint("deadtime = ", IdleTimeout.Minutes()), "enable core files = no", "dbwrap_tdb_mutexes:* = no")
	files := c.users.files()
	if c.tickets != nil {
		// SMB 3.1.1 derives its keys from a hash of the logon messages, which checkRequest changes.
		lines = append(lines, "server max protocol = SMB3_02", "kerberos method = dedicated keytab", "dedicated keytab file = "+dir+"/keytab")
		files["keytab"] = string(c.tickets.Keytab())
	}
	lines = append(lines, "["+ShareName+"]", "path = "+dir+"/share", "read only = yes", "force user = root",
		"follow symlinks = no", "smb encrypt = desired")
	files["smb.conf"] = strings.Join(lines, "\n") + "\n"
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return errors.Join(err, os.Symlink(c.cfg.LogDir, filepath.Join(dir, "share")), os.Mkdir(filepath.Join(dir, "np"), 0o700))
}

// smbd is the process that serves one connection. It exits when conn closes, and so also when clusd
// is killed.
type smbd struct {
	cmd    *exec.Cmd
	dir    string
	conn   *net.TCPConn
	audit  *os.File   // the read end of its audit log
	stderr outputTail // used until smbd has opened its log; read it only after stop
}

// outputTail keeps the end of a program's output.
type outputTail []byte

func (t *outputTail) Write(p []byte) (int, error) {
	const maxLen = 4 << 10
	all := append(*t, p...)
	*t = all[max(0, len(all)-maxLen):]
	return len(p), nil
}

// startSmbd starts an smbd with the configuration in dir.
func startSmbd(dir string) (_ *smbd, err error) {
	p := &smbd{dir: dir}
	var socket, audit *os.File
	if p.conn, socket, err = loopbackPair(); err != nil {
		return nil, err
	}
	defer socket.Close() //nolint:errcheck // nothing is buffered
	if p.audit, audit, err = os.Pipe(); err != nil {
		_ = p.conn.Close()
		return nil, err
	}
	defer audit.Close() //nolint:errcheck // nothing is buffered
	p.cmd = &exec.Cmd{
		Path: smbdPath(), Args: []string{"smbd", "--configfile", dir + "/smb.conf", "--log-basename", dir}, Dir: "/",
		Env:   samba.Environment(dir), // it has no winbindd, and must not ask the node's
		Stdin: socket, Stderr: &p.stderr, WaitDelay: time.Second, ExtraFiles: []*os.File{audit},
		SysProcAttr: &syscall.SysProcAttr{Setsid: true}, // an exiting smbd signals its whole process group
	}
	if err = startOrdinary(p.cmd); err != nil {
		_ = p.conn.Close()
		return nil, errors.Join(err, p.audit.Close())
	}
	return p, nil
}

// startOrdinary starts a process without clusd's CPU priority and protection from the OOM killer.
// clusd lacks the capability to change the priority of smbd, so smbd inherits it from a thread that
// ends afterwards.
func startOrdinary(cmd *exec.Cmd) error {
	const nice = 10
	started := make(chan error, 1)
	var start func()
	start = func() {
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() { // the main thread never ends: occupy it and use another
			defer runtime.UnlockOSThread()
			done := make(chan struct{})
			go func() { defer close(done); start() }()
			<-done
			return
		}
		_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), nice) // fails only if it is lower already
		started <- cmd.Start()
	}
	go start()
	if err := <-started; err != nil {
		return err
	}
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", cmd.Process.Pid), []byte("0"), 0) // it may have exited
	return nil
}

// loopbackPair returns both ends of a new TCP connection. smbd does not accept a Unix socket.
func loopbackPair() (ours *net.TCPConn, theirs *os.File, err error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, nil, err
	}
	defer l.Close() //nolint:errcheck // nothing is buffered
	if ours, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		return nil, nil, err
	}
	for err = l.SetDeadline(time.Now().Add(writeTimeout)); err == nil && theirs == nil; {
		var c *net.TCPConn
		if c, err = l.AcceptTCP(); err != nil {
			break
		}
		if c.RemoteAddr().String() == ours.LocalAddr().String() { // any local process may have connected
			theirs, err = c.File()
		}
		_ = c.Close()
	}
	if err != nil {
		_ = ours.Close()
		return nil, nil, err
	}
	return ours, theirs, nil
}

// stop gives the process some time to exit, and then kills it and its helpers. They have nothing to
// save. It returns an error unless the process has exited in order.
func (p *smbd) stop(grace time.Duration) error {
	pid := p.cmd.Process.Pid // it stays ours until Wait
	for deadline := time.Now().Add(grace); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		var info unix.Siginfo
		if unix.Waitid(unix.P_PID, pid, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) == nil && info.Signo != 0 {
			break
		}
	}
	_ = syscall.Kill(-pid, syscall.SIGKILL) // all may have exited
	err := p.cmd.Wait()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGTERM {
		return nil // it gets the signal that it sends to its process group when it exits
	}
	return err
}

// logText returns smbd's own log, or its standard error if the log is empty.
func (p *smbd) logText() string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "log.smbd")) // smbd may not have got that far
	return strings.TrimSpace(cmp.Or(string(text), string(p.stderr)))
}

// lastLine returns the last line of smbd's own log, safe to print.
func (p *smbd) lastLine() string {
	const maxLen = 300
	text := p.logText()
	line := strings.TrimSpace(text[strings.LastIndexByte(text, '\n')+1:])
	return string(usertext.EscapeUnsafe([]byte(line[:min(len(line), maxLen)])))
}
