package resmon

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"

	"clusd/internal/api/output"
	"clusd/resmon/pb"
)

const (
	// outputInterval is the pause between two reads of a host's output, so that a program that
	// writes line by line does not cost a call and a write for each line.
	outputInterval = 50 * time.Millisecond
	// outputFlushTimeout limits how long Stop waits for the last output to be stored.
	outputFlushTimeout = 250 * time.Millisecond
)

var errNoOutputDir = errors.New("this node keeps no output")

// Output returns a page of the output that this node has kept for a resource. It returns when ctx
// ends, even if the disk has stalled.
func (m *Monitor) Output(ctx context.Context, id string, q output.Query) (output.Page, error) {
	if m.output == nil {
		return output.Page{}, errNoOutputDir
	}
	return m.output.Read(ctx, id, q)
}

// PruneOutput removes the output of deleted resources. deleted receives the IDs of the resources
// that have output on this node, and returns the ones that no longer exist.
func (m *Monitor) PruneOutput(deleted func(ids []string) ([]string, error)) error {
	if m.output == nil {
		return nil
	}
	return m.output.Prune(deleted)
}

// collectOutput stores the host's output until ctx ends. It returns at once for a host that is too
// old to keep any. Nothing waits for it, because it may wait for the disk.
func (h *host) collectOutput(ctx context.Context) {
	for h.m.output != nil && h.storeOutput(ctx, pb.Verb_AWAIT_OUTPUT) == nil {
		time.Sleep(outputInterval)
	}
}

// storeOutput acknowledges the lines that have been stored, and stores the next ones. The host keeps
// a line until it is acknowledged, so a reload of clusd loses none.
func (h *host) storeOutput(ctx context.Context, verb pb.Verb) error {
	reply, err := h.client.Call(ctx, &pb.CallRequest{Verb: verb, Number: h.stored.Load()}, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	h.storing.Lock()
	defer h.storing.Unlock()
	stored, byResource := h.stored.Load(), map[string][]output.Line{}
	for _, l := range reply.GetOutput() {
		if l.GetNumber() > stored { // otherwise a concurrent call has stored it
			stored = l.GetNumber()
			line := output.Line{Time: time.Unix(0, l.GetTime()), Source: l.GetSource(), Text: string(l.GetText())}
			byResource[l.GetId()] = append(byResource[l.GetId()], line)
		}
	}
	for id, lines := range byResource {
		if err = h.m.output.Append(id, lines); err != nil {
			h.m.o.Log("warn", "failed to store the output of resources; it is dropped until that is fixed", map[string]string{"error": err.Error()})
		}
		h.m.o.Conditions.Report(outputTask, h.m.output.Err())
	}
	h.stored.Store(stored)
	if len(byResource) == 0 {
		return nil
	}
	// Acknowledge at once: after a reload, the next clusd would store the lines again.
	_, err = h.client.Call(ctx, &pb.CallRequest{Verb: pb.Verb_ACK_OUTPUT, Number: stored})
	return err
}

// flushOutput stores the output that the hosts still hold, before they are killed.
func (m *Monitor) flushOutput(ctx context.Context) {
	if m.output == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, outputFlushTimeout)
	defer cancel()
	var flushes sync.WaitGroup
	m.mu.Lock()
	for _, h := range m.hosts {
		flushes.Go(func() { _ = h.storeOutput(ctx, pb.Verb_READ_OUTPUT) }) // the host may be dead or old
	}
	m.mu.Unlock()
	go func() {
		flushes.Wait()
		cancel()
	}()
	<-ctx.Done()
}
