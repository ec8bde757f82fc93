package healthcheck

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// TestMain lets the test program act as a server on descriptor 3. It greets each client with the
// number of connections so far. SERVER says how it hangs after the first.
func TestMain(m *testing.M) {
	mode := os.Getenv("SERVER")
	if mode == "" {
		os.Exit(m.Run())
	}
	l, err := net.FileListener(os.NewFile(3, "listener"))
	if err != nil {
		panic(err)
	}
	var kept []net.Conn
	for {
		conn, failed := l.Accept()
		if failed != nil {
			panic(failed)
		}
		kept = append(kept, conn)
		if mode != "mute" || len(kept) == 1 {
			fmt.Fprintln(conn, len(kept))
		}
		switch mode {
		case "deaf":
			time.Sleep(time.Hour)
		case "deadlocked": // no thread of this program waits for the network
			panic(syscall.Exec("/bin/sleep", []string{"sleep", "3600"}, nil))
		}
	}
}

// greeter starts a server, and returns a check that has passed once.
func greeter(t *testing.T, mode string) (p *Port, address string, server *exec.Cmd) {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	file, err := l.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	server = exec.CommandContext(t.Context(), os.Args[0])
	server.Env = []string{"SERVER=" + mode}
	server.ExtraFiles = []*os.File{file}
	if err = errors.Join(server.Start(), file.Close(), l.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // it is killed
	p, address = &Port{}, l.Addr().String()
	if err = p.Connect(t.Context(), address); err != nil {
		t.Fatal(err)
	}
	return p, address, server
}

func dial(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// A healthy server that greets sees only the first attempt, also while it has idle clients.
func TestGreetingServerSeesOneConnection(t *testing.T) {
	t.Parallel()
	p, address, server := greeter(t, "healthy")
	for _, want := range []string{"2\n", "3\n", "4\n"} {
		if got, err := bufio.NewReader(dial(t, address)).ReadString('\n'); got != want {
			t.Fatalf("a client has connection %q, want %q: %v", got, want, err)
		}
		time.Sleep(greetingTime)
		if err := p.Connect(t.Context(), address); err != nil {
			t.Fatal(err)
		}
	}
	_ = server.Process.Kill()
	_ = server.Wait()
	if err := p.Connect(t.Context(), address); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("no server: %v", err)
	}
}

func TestGreetingServerHangs(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"stopped", "deadlocked", "deaf", "mute"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			p, address, server := greeter(t, mode)
			switch mode {
			case "stopped":
				_ = server.Process.Signal(syscall.SIGSTOP)
			case "deaf": // its client has given up, and is only in the listener's queue
				conn := dial(t, address).(*net.TCPConn)
				_ = conn.SetLinger(0)
				conn.Close()
			case "mute":
				dial(t, address)
			}
			for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); time.Sleep(lookPause) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				err := p.Connect(ctx, address)
				cancel()
				if errors.Is(err, ErrTimeout) {
					return
				}
			}
			t.Error("the check keeps passing")
		})
	}
}

// A server that waits for a request gets a connection in each attempt.
func TestSilentServerIsAsked(t *testing.T) {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	const attempts = 3
	seen := make(chan bool, attempts)
	go func() {
		for conn, failed := l.Accept(); failed == nil; conn, failed = l.Accept() {
			seen <- true
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	var p Port
	for range attempts {
		err = errors.Join(err, p.Connect(t.Context(), l.Addr().String()))
	}
	if err != nil || len(seen) != attempts {
		t.Errorf("%d connections, %v", len(seen), err)
	}
}
