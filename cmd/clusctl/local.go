package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"time"

	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/host/controlsock"
	"clusd/internal/text/printable"
	"clusd/internal/text/usertext"
	"clusd/internal/text/yamltext"
	"clusd/opnums/client"
)

const noCluster = "no cluster named: give --host, set CLUSCTL_HOST, or run clusctl login"

// How long clusctl waits for the control socket, which is gone for a moment during a reload. There
// is no other node to continue with.
const (
	firstPatience     = 2 * time.Second
	reconnectPatience = 10 * time.Second
)

// useLocalNode makes cfg, which names no host, use the control socket of this machine's node. A
// user who has named an account or a profile has not asked to act as root on this cluster.
func (a *app) useLocalNode(cfg *client.Config) error {
	path := a.getenv("CLUSCTL_SOCKET")
	named := a.hosts != nil || a.getenv("CLUSCTL_HOST") != "" || a.loginName() != "" ||
		a.user != "" || a.getenv("CLUSCTL_USER") != "" || a.login.User != "" || a.kerberos || a.login.Kerberos
	if named || path == "none" || path == "" && a.getenv("CLUSCTL_PROFILE") != "" {
		return exit.Usagef(noCluster)
	}
	path, err := a.controlSocket()
	if err != nil {
		return err
	}
	cfg.Nodes, cfg.Local = []string{"this node"}, localDialer(path)
	return nil
}

// controlSocket returns the path of the control socket of this machine's node.
func (a *app) controlSocket() (string, error) {
	if path := a.getenv("CLUSCTL_SOCKET"); path != "" {
		return path, nil
	}
	return socketOf(a.nodeConfig)
}

// socketOf returns the control socket of the node that has the given configuration file.
func socketOf(config string) (string, error) {
	data, err := usertext.Load(nil, config, usertext.MaxSettings)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", exit.Usagef(noCluster)
	case errors.Is(err, fs.ErrPermission):
		return "", needsRoot()
	case err != nil:
		return "", exit.Usagef("find the node of this machine: %w", err)
	}
	docs, err := yamltext.Parse(data)
	if err != nil {
		return "", exit.Usagef("find the node of this machine: %w; correct the file, or set CLUSCTL_SOCKET", usertext.InFile(config, err))
	}
	dir := controlsock.DefaultDir
	for _, doc := range docs {
		for _, f := range doc.Fields {
			if f.Key == "dir" && f.Value.Text != "" {
				dir = f.Value.Text
			}
		}
	}
	return filepath.Join(dir, controlsock.Name), nil
}

func needsRoot() error {
	return exit.Usagef("%s; or use sudo, because root on this node needs no account", noCluster)
}

// localDialer returns a client.Config.Local for the control socket at path.
func localDialer(path string) func(context.Context) (net.Conn, error) {
	patience := firstPatience
	return func(ctx context.Context) (net.Conn, error) {
		for end := time.Now().Add(patience); ; {
			conn, err := controlsock.OpenClusAPI(ctx, path)
			switch {
			case err == nil:
				patience = reconnectPatience
				return conn, nil
			case errors.Is(err, fs.ErrPermission):
				return nil, needsRoot()
			case errors.Is(err, controlsock.ErrNotOffered):
				return nil, exit.Usagef("%w: run clusd reload if you have upgraded it, or give --host and --user", err)
			}
			if ops.Sleep(ctx, 20*time.Millisecond); ctx.Err() != nil || time.Now().After(end) {
				return nil, noLocalAnswer(ctx, path, err)
			}
		}
	}
}

// waitingError says why the node does not serve. For retries and exit codes it counts as its cause.
type waitingError struct {
	wait  *controlsock.Wait
	cause error
}

func (e *waitingError) Error() string {
	return "this node does not serve: " + printable.String(e.wait.Error())
}

func (e *waitingError) Unwrap() error { return e.cause }

// noLocalAnswer returns the error for a control socket that cannot be opened.
func noLocalAnswer(ctx context.Context, path string, cause error) error {
	if wait := controlsock.AskWait(ctx, filepath.Dir(path)); wait != nil {
		return &waitingError{wait, cause}
	}
	return fmt.Errorf("clusd does not answer at %s: %w: see clusd status, or name another node with --host", path, cause)
}
