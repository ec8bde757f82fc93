package controlsock

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/accounts"
)

// Accept answers a request for Route and takes its connection over. It admits root and the account
// of this process. caller is the account that the kernel reports, such as "root", or "root (ann)"
// for a process in a session of ann.
func Accept(w http.ResponseWriter) (conn net.Conn, caller string, err error) {
	conn, _, err = http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, "", err
	}
	peer, err := peerOf(conn)
	if err == nil {
		caller = callerName(peer.Uid, loginUID(peer.Pid))
		if !admits(peer.Uid) {
			err = fmt.Errorf("%s is not root", caller)
		}
	}
	if err == nil {
		_, err = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\n"+upgradeHeaders+"\r\n")
	} else {
		_, _ = io.WriteString(conn, "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n") // the client may have gone
	}
	if err != nil {
		return nil, caller, errors.Join(err, conn.Close())
	}
	return conn, caller, nil
}

// Trusted reports whether the other end of a Unix socket is root or the account of this process.
func Trusted(conn net.Conn) bool {
	peer, err := peerOf(conn)
	return err == nil && admits(peer.Uid)
}

func admits(uid uint32) bool { return uid == 0 || int(uid) == os.Geteuid() }

func peerOf(conn net.Conn) (peer *unix.Ucred, err error) {
	socket, ok := conn.(*net.UnixConn)
	if !ok {
		return nil, errors.New("not a Unix socket")
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil, err
	}
	failed := raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	return peer, errors.Join(failed, err)
}

// noLogin is the login UID of a process outside any session, such as a service.
const noLogin = math.MaxUint32

// loginUID returns the account that has opened the session of a process. sudo and su keep it.
func loginUID(pid int32) uint32 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/loginuid", pid))
	if err != nil {
		return noLogin // a kernel without auditing, or a process in another PID namespace
	}
	uid, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
	if err != nil {
		return noLogin
	}
	return uint32(uid)
}

func callerName(uid, login uint32) string {
	if login == noLogin || login == uid {
		return accountName(uid)
	}
	return accountName(uid) + " (" + accountName(login) + ")"
}

func accountName(uid uint32) string {
	const lookupTimeout = time.Second // root must get in while a directory service is down
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	if account, err := accounts.UserByID(ctx, uid); err == nil {
		return account.Name
	}
	return fmt.Sprint("uid ", uid)
}
