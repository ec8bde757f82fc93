package plugin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// program is a running process of a type.
type program struct {
	dir     string // holds the socket
	version string // of its file, before it started
	conn    *grpc.ClientConn
	client  pb.ResourceTypeClient
	ended   chan struct{} // closed when the process has ended

	mu   sync.Mutex // guards what follows
	how  error
	last string // last line of output
}

// start is a function that starts a plugin process, inside or outside a scope.
type start func(c types.Command, exited func(error)) error

// startProgram starts a process and returns when it answers.
func startProgram(ctx context.Context, file string, environ []string, begin start) (*program, error) {
	dir, err := os.MkdirTemp("", "clusd-type-")
	if err != nil {
		return nil, err
	}
	p := &program{dir: dir, version: versionOf(file), ended: make(chan struct{})}
	socket := filepath.Join(dir, "s")
	c := types.Command{
		Path: file, Args: []string{"serve"}, Dir: "/", Output: p.output,
		Env: append(environ, "CLUSD_TYPE_SOCKET="+socket, "CLUSD_TYPE_PROTOCOL="+strconv.Itoa(Protocol)),
	}
	err = begin(c, func(how error) {
		p.mu.Lock()
		p.how = how
		p.mu.Unlock()
		close(p.ended)
	})
	if err != nil {
		_ = os.RemoveAll(dir) // it is empty
		return nil, err
	}
	raw, err := p.dial(ctx, socket)
	_ = os.RemoveAll(dir) // no other client may connect
	if err != nil {
		return nil, err
	}
	once := make(chan net.Conn, 1)
	once <- raw
	p.conn, err = grpc.NewClient("passthrough:///type", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			select {
			case c := <-once:
				return c, nil
			default:
				return nil, errors.New("the connection is lost")
			}
		}))
	if err != nil {
		raw.Close()
		return nil, err
	}
	p.client = pb.NewResourceTypeClient(p.conn)
	return p, nil
}

// dial connects as soon as the process listens.
func (p *program) dial(ctx context.Context, socket string) (net.Conn, error) {
	for {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			return conn, nil
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("the type's program does not serve: %w", context.Cause(ctx))
		case <-p.ended:
			return nil, unfit(p.ending())
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// unfit marks the error of a plugin that cannot serve a resource here. Another node may have what
// it needs.
func unfit(err error) error { return &types.Failure{Retry: types.RetryElsewhere, Err: err} }

// serveTimeout limits the time for a plugin to start serving and open its resource. Half of
// PendingTimeout applies if that is shorter, which leaves time to report that this node cannot run
// it.
var serveTimeout = time.Minute

var errSlowStart = unfit(errors.New("timed out during start-up"))

func (p *program) output(line string) {
	if line = strings.TrimSpace(line); line != "" {
		p.mu.Lock()
		p.last = line
		p.mu.Unlock()
	}
}

// runs reports whether the process is running. p may be nil.
func (p *program) runs() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// ending returns an error that describes how the process exited.
func (p *program) ending() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	text := "ended by itself, with exit status 0"
	if p.how != nil {
		text = p.how.Error()
	}
	if p.last != "" {
		text += ": " + p.last
	}
	return fmt.Errorf("the type's program %s", text)
}

// fault turns the error of a failed call into one that explains the cause.
func (p *program) fault(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	select {
	case <-p.ended:
		return p.ending()
	case <-ctx.Done(): // the call has its own deadline timer
		return context.Cause(ctx)
	case <-time.After(time.Second): // the connection closes before the exit is seen
		return err
	}
}

// call runs an entry point.
func (p *program) call(ctx context.Context, entry pb.TypeCall_Entry, in []byte) (*pb.TypeResult, error) {
	r, err := p.client.Call(ctx, &pb.TypeCall{Entry: entry, In: in})
	switch {
	case err != nil:
		return nil, p.fault(ctx, err)
	case r.GetError() != "":
		return r, errors.New(r.GetError())
	}
	return r, nil
}

// events forwards the plugin's events until its process exits.
func (p *program) events(stream grpc.ServerStreamingClient[pb.TypeEvent], env types.Env) {
	for {
		e, err := stream.Recv()
		if err != nil {
			return // await handles the exit
		}
		switch e.GetWhat() {
		case pb.TypeEvent_PROGRESS:
			env.Progress(e.GetText())
		case pb.TypeEvent_STATUS:
			env.Status(e.GetText(), e.GetInformation())
		case pb.TypeEvent_FAILED:
			env.Failed(e.GetText())
		case pb.TypeEvent_POLL:
			env.PollLooksAlive(e.GetOn())
		case pb.TypeEvent_PUBLISH:
			env.Publish(pb.ToProperties(e.GetPublished()))
		case pb.TypeEvent_REGISTER:
			reply := &pb.TypeReply{Number: e.GetNumber()}
			if err := env.Register(e.GetKind(), e.GetValue()); err != nil {
				reply.Error = err.Error()
			}
			_, _ = p.client.Reply(stream.Context(), reply) // a dead process needs no reply
		case pb.TypeEvent_WHAT_UNKNOWN:
		}
	}
}
