// Package replay sends the ClusAPI calls of a file of clusctl windows report to another cluster, and
// compares the answers with the recorded ones. See docs/contributing/testing-replay.md.
package replay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/internal/api/recording"
	"clusd/internal/frontend/recorder"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums"
	"clusd/opnums/wire"
)

const (
	callTimeout  = 2 * time.Minute
	eventTimeout = 10 * time.Second // for the calls that still wait for an event at the end
)

// waitingMethods return only after an event, so the replay goes on without their answers.
var waitingMethods = []string{"ApiGetNotify", "ApiGetNotifyV2", "ApiGetNotifyAsync", "ApiGetBatchNotification"}

// Target is the cluster that receives the calls. They change it.
type Target struct {
	// Hosts has the address and port of each node's endpoint mapper, in the order of the report's
	// nodes. Further nodes of the report get the first host.
	Hosts          []string
	User, Password string
	MaxPause       time.Duration // limits the recorded time between two calls, which the replay repeats
}

// Finding is a difference between two answers, or the reason why a call was not sent.
type Finding struct {
	Call   int // counted from 1 among all calls of the report
	Method string
	Text   string
}

func (f Finding) String() string { return fmt.Sprintf("call %d, %s: %s", f.Call, f.Method, f.Text) }

// Result is the outcome of a replay.
type Result struct {
	Sent        int
	Differences []Finding
	Skipped     []Finding
}

// replayer is the state of one replay.
type replayer struct {
	Result
	report   *recording.Report
	target   Target
	mapping  *mapping
	sessions map[sessionKey]*session
}

type sessionKey struct {
	host    string
	version uint16
}

// session is the one connection that carries the calls of all recorded clients of a node.
type session struct {
	rpc     *msrpc.Client
	pending map[uint32]sentCall // by call ID
}

type sentCall struct {
	index int // in the report
	stub  []byte
}

// Run replays a report. An error means that the target did not answer.
func Run(ctx context.Context, report *recording.Report, target Target) (Result, error) {
	r := &replayer{report: report, target: target, mapping: newMapping(), sessions: map[sessionKey]*session{}}
	defer func() {
		for _, s := range r.sessions {
			_ = s.rpc.Close() // all answers have been read
		}
	}()
	if err := r.mapNames(ctx); err != nil {
		return r.Result, err
	}
	var previous time.Time
	for i, call := range report.Calls {
		if call.Interface != recording.ClusAPI {
			continue
		}
		if !previous.IsZero() {
			time.Sleep(min(call.Time.Sub(previous), target.MaxPause))
		}
		previous = call.Time.Add(time.Duration(call.Micros) * time.Microsecond)
		if err := r.send(ctx, i); err != nil {
			return r.Result, fmt.Errorf("call %d, %s: %w", i+1, call.Method, err)
		}
	}
	for _, s := range r.sessions {
		r.awaitEvents(s)
	}
	slices.SortStableFunc(r.Differences, func(a, b Finding) int { return a.Call - b.Call })
	return r.Result, nil
}

// mapNames pairs the names of the recorded cluster and its nodes with those of the target.
func (r *replayer) mapNames(ctx context.Context) error {
	const getClusterName = 3
	if len(r.target.Hosts) == 0 {
		return errors.New("the target has no host")
	}
	for i, host := range r.target.Hosts[:min(len(r.target.Hosts), len(r.report.Nodes))] {
		s, err := r.session(ctx, sessionKey{host, 3})
		if err != nil {
			return err
		}
		reply, err := s.rpc.Call(0, getClusterName, nil)
		var names wire.GetClusterNameOut
		if err == nil {
			_, err = ndr.Decode(reply, ndr.Format{Version: 3}, &names)
		}
		if err != nil {
			return fmt.Errorf("read the names of %s: %w", host, err)
		}
		r.mapping.addName(r.report.Cluster, names.ClusterName)
		r.mapping.addName(r.report.Nodes[i].Node, names.NodeName)
	}
	return nil
}

// session returns a connection whose presentation contexts are numbered like ndr.Syntax.
func (r *replayer) session(ctx context.Context, key sessionKey) (*session, error) {
	if s := r.sessions[key]; s != nil {
		return s, nil
	}
	clusapi := msrpc.SyntaxID{ID: *uuid.MustParse(opnums.InterfaceID), Major: key.version}
	port, err := msrpc.MapEndpoint(ctx, key.host, clusapi)
	if err != nil {
		return nil, fmt.Errorf("find version %d of ClusAPI at %s: %w", key.version, key.host, err)
	}
	address, _, _ := net.SplitHostPort(key.host) // MapEndpoint has used it
	rpc, err := msrpc.Dial(ctx, net.JoinHostPort(address, strconv.Itoa(int(port))))
	if err != nil {
		return nil, err
	}
	s := &session{rpc: rpc, pending: map[uint32]sentCall{}}
	r.sessions[key] = s
	_, err = rpc.Bind(&msrpc.Bind{
		Contexts: []msrpc.Context{{ID: uint16(ndr.NDR20), Abstract: clusapi, Transfer: []msrpc.SyntaxID{msrpc.SyntaxNDR}}},
		Auth:     auth.NewNTLMClient(r.target.User, "", r.target.Password), AuthType: auth.TypeNTLM, Level: auth.LevelPrivacy,
		Flags: msrpc.PFCConcMpx,
	})
	if err == nil {
		_, err = rpc.Alter(&msrpc.Bind{
			Contexts: []msrpc.Context{{ID: uint16(ndr.NDR64), Abstract: clusapi, Transfer: []msrpc.SyntaxID{msrpc.SyntaxNDR64}}},
		})
	}
	if err != nil {
		return nil, fmt.Errorf("log on at %s: %w", key.host, err)
	}
	return s, nil
}

func formatOf(call *recording.Call) ndr.Format {
	if call.NDR64 {
		return ndr.Format{Syntax: ndr.NDR64, Version: call.Version}
	}
	return ndr.Format{Version: call.Version}
}

func (r *replayer) finding(index int, text string) Finding {
	call := &r.report.Calls[index]
	return Finding{Call: index + 1, Method: strings.TrimSpace(call.Method + " " + call.Control), Text: text}
}

// send sends a call. It waits for the answer, unless the call waits for an event.
func (r *replayer) send(ctx context.Context, index int) error {
	call := &r.report.Calls[index]
	stub, err := r.mapping.encodeRequest(call)
	if err != nil {
		r.Skipped = append(r.Skipped, r.finding(index, err.Error()))
		return nil
	}
	node := slices.IndexFunc(r.report.Nodes, func(n recording.NodeReport) bool { return n.Node == call.Node })
	if node < 0 || node >= len(r.target.Hosts) {
		node = 0
	}
	s, err := r.session(ctx, sessionKey{r.target.Hosts[node], call.Version})
	if err != nil {
		return err
	}
	if err = s.rpc.Conn().SetDeadline(time.Now().Add(callTimeout)); err != nil {
		return err
	}
	s.rpc.CallID++
	id := s.rpc.CallID
	if err = s.rpc.SendRequest(id, uint16(formatOf(call).Syntax), *call.Opnum, nil, stub); err != nil {
		return err
	}
	r.Sent++
	s.pending[id] = sentCall{index, stub}
	for answered := slices.Contains(waitingMethods, call.Method); !answered && err == nil; {
		err = r.receive(s)
		_, isPending := s.pending[id]
		answered = !isPending
	}
	return err
}

// receive reads one answer, and compares it with the recorded one.
func (r *replayer) receive(s *session) error {
	id, reply, err := s.rpc.ReceiveResponse()
	var fault msrpc.Fault
	if err != nil && !errors.As(err, &fault) {
		return err
	}
	sent, ok := s.pending[id]
	if !ok {
		return fmt.Errorf("answer to the unknown call ID %d", id)
	}
	delete(s.pending, id)
	want := &r.report.Calls[sent.index]
	got, err := recorder.DescribeClusAPI(*want.Opnum, formatOf(want), sent.stub, reply, fault)
	if err != nil {
		return err
	}
	response := reflect.New(reflect.TypeOf(recorder.ClusAPIMethod(*want.Opnum, want.Version).Out))
	if _, err = ndr.Decode(reply, formatOf(want), response.Interface()); err == nil {
		r.mapping.learnHandles(want.Out, response.Elem())
	}
	for _, text := range r.mapping.compareAnswers(want, got) {
		r.Differences = append(r.Differences, r.finding(sent.index, text))
	}
	return nil
}

// awaitEvents reads the answers of the calls that still wait. A missing answer is a difference.
func (r *replayer) awaitEvents(s *session) {
	err := s.rpc.Conn().SetDeadline(time.Now().Add(eventTimeout))
	for err == nil && len(s.pending) > 0 {
		err = r.receive(s)
	}
	for _, sent := range s.pending {
		r.Differences = append(r.Differences, r.finding(sent.index, fmt.Sprint("no answer: ", err)))
	}
}
