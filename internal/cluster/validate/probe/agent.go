// Package probe collects the facts for a cluster validation. Every node has an Agent, which runs
// probes on request. The agent of the node that a client calls is the coordinator: it asks all
// agents over the database's connections, and has package validate judge the answers.
//
// A probe may block in the kernel, for example on a dead disk. It therefore runs as a job of its
// own, which the coordinator polls. A node runs at most one job of each kind, so probes that hang
// do not pile up.
package probe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/cluster/validate"
	"clusd/resmon/types"
)

// Time limits. A whole run must fit into the 30 s for which clients wait by default.
const (
	runTimeout = 22 * time.Second
	jobTimeout = 8 * time.Second
	pollTime   = time.Second // a question waits this long for its job; AskNode allows 2 s
)

// ErrBusy reports that another validation is running.
var ErrBusy = errors.New("another validation is running")

// Config holds what an Agent needs from its node.
type Config struct {
	DB       *clusdb.DB
	Dir      string // of the database
	Basics   func() validate.Basics
	Kerberos func(ctx context.Context, cluster string) validate.Kerberos
	Windows  func(ctx context.Context, cluster string) validate.WindowsNode
	FindType func(name string) (types.Info, error)
	// AskType passes a control code to a type on this node.
	AskType func(ctx context.Context, name string, code uint32, in []byte) (out []byte, status uint32, err error)

	UnreservedDisks func(*registry.Tx) ([]string, error)
}

// Agent runs probes on one node, and validations of the whole cluster.
type Agent struct {
	Config
	syncing atomic.Bool // the disk probe is writing, perhaps since an earlier run

	mu       sync.Mutex // guards the fields below
	jobs     map[string]*job
	holder   string // the run that has reserved this node
	reserved time.Time
}

// NewAgent returns the agent of a node. Pass the node's questions to Handler.
func NewAgent(c Config) *Agent { return &Agent{Config: c, jobs: map[string]*job{}} }

// question is the message from the coordinator to an agent. Repeating it is harmless.
type question struct {
	Kind    string            `json:"kind"` // always questionKind
	Run     string            `json:"run"`
	Step    string            `json:"step"`
	Cluster string            `json:"cluster,omitempty"` // stepKerberos and stepWindows
	Names   []string          `json:"names,omitempty"`   // stepNames
	Targets []validate.Target `json:"targets,omitempty"` // stepPaths
	Device  string            `json:"device,omitempty"`  // stepPower
	Node    string            `json:"node,omitempty"`    // stepPower
}

const questionKind = "validate"

// The steps of a run. The first three are answered at once, and the others are jobs.
const (
	stepReserve  = "reserve"
	stepRelease  = "release"
	stepClock    = "clock"
	stepBasics   = "basics"
	stepPaths    = "paths"
	stepNames    = "names"
	stepDisk     = "disk"
	stepKerberos = "kerberos"
	stepPrograms = "programs"
	stepPower    = "power"
	stepWindows  = "windows"
)

type answer[T any] struct {
	Pending bool `json:"pending,omitempty"` // ask again
	Value   T    `json:"value"`
}

type job struct {
	run   string
	done  chan struct{} // closed when value and err are set
	value any
	err   error
}

// Handler is the type of the function that clusdb.DB.OnAsked takes.
type Handler = func(ctx context.Context, question []byte) ([]byte, error)

// Handler returns a function that answers the coordinator's questions, and passes others to next.
func (a *Agent) Handler(next Handler) Handler {
	return func(ctx context.Context, data []byte) ([]byte, error) {
		var q question
		if json.Unmarshal(data, &q) != nil || q.Kind != questionKind {
			return next(ctx, data)
		}
		reply, err := a.answer(ctx, &q)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
}

func (a *Agent) answer(ctx context.Context, q *question) (answer[any], error) {
	switch q.Step {
	case stepClock:
		return answer[any]{Value: time.Now()}, nil
	case stepReserve, stepRelease:
		return answer[any]{Value: a.reserve(q.Run, q.Step == stepReserve)}, nil
	}
	j, err := a.job(q)
	if err != nil {
		return answer[any]{}, err
	}
	select {
	case <-j.done:
		return answer[any]{Value: j.value}, j.err
	case <-time.After(pollTime):
	case <-ctx.Done():
	}
	return answer[any]{Pending: true}, nil
}

// reserve takes or releases this node for a run, and reports whether no other run holds it. The
// reservation of a coordinator that has died expires.
func (a *Agent) reserve(run string, take bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.holder != "" && a.holder != run && time.Since(a.reserved) < runTimeout {
		return false
	}
	a.holder, a.reserved = "", time.Now()
	if take {
		a.holder = run
	}
	return true
}

// job returns the job that answers a question, and starts it if necessary.
func (a *Agent) job(q *question) (*job, error) {
	run := a.probe(q)
	if run == nil {
		return nil, fmt.Errorf("this version lacks the probe %q", q.Step)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	key := q.Step + q.Device + "\x00" + q.Node
	if j := a.jobs[key]; j != nil {
		if j.run == q.Run {
			return j, nil
		}
		select {
		case <-j.done:
		default:
			return nil, errors.New("the probe of an earlier validation has not returned yet")
		}
	}
	j := &job{run: q.Run, done: make(chan struct{})}
	a.jobs[key] = j
	go func() { // not awaited: a probe that hangs must not delay a stop or a reload
		defer close(j.done)
		ctx, cancel := context.WithTimeout(context.Background(), jobTimeout)
		defer cancel()
		j.value, j.err = run(ctx)
	}()
	return j, nil
}

// probe returns the function for a step, or nil.
func (a *Agent) probe(q *question) func(context.Context) (any, error) {
	switch q.Step {
	case stepBasics:
		return func(context.Context) (any, error) { return a.basics() }
	case stepPaths:
		return func(ctx context.Context) (any, error) { return tryPaths(ctx, q.Targets), nil }
	case stepNames:
		return func(ctx context.Context) (any, error) { return lookUp(ctx, q.Names), nil }
	case stepDisk:
		return func(context.Context) (any, error) { return a.disk() }
	case stepKerberos:
		return func(ctx context.Context) (any, error) { return a.Kerberos(ctx, q.Cluster), nil }
	case stepPrograms:
		return func(ctx context.Context) (any, error) { return a.programs(ctx) }
	case stepWindows:
		return func(ctx context.Context) (any, error) { return a.Windows(ctx, q.Cluster), nil }
	case stepPower:
		return func(ctx context.Context) (any, error) { return a.power(ctx, q.Device, q.Node) }
	}
	return nil
}

func (a *Agent) basics() (validate.Basics, error) {
	b := a.Basics()
	b.Virtual = isVirtual(os.DirFS("/"))
	adapters, err := net.Interfaces()
	b.MTUs = map[string]int{}
	for _, i := range adapters {
		b.MTUs[i.Name] = i.MTU
	}
	addresses, unlisted := net.InterfaceAddrs()
	for _, address := range addresses {
		if p, invalid := netip.ParsePrefix(address.String()); invalid == nil {
			b.Held = append(b.Held, p.Addr())
		}
	}
	return b, errors.Join(err, unlisted)
}
