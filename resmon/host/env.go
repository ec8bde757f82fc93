package host

import (
	"context"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	"clusd/resmon/guard"
	"clusd/resmon/types"
)

// This file implements types.Env, through which an instance calls its host.

// Failed reports a failure between polls.
func (r *resource) Failed(reason string) { r.fail(reason) }

// Progress reports that a pending call is not stuck.
func (r *resource) Progress(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress++
	r.progressText = clip(r.hide.remove(text))
	r.changed()
}

// Status sets the resource's status text and bits.
func (r *resource) Status(text string, information uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.text, r.bits = clip(r.hide.remove(text)), information
	r.changed()
}

// Publish sets the values of read-only properties.
func (r *resource) Publish(p types.Properties) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := maps.Clone(r.public)
	if next == nil {
		next = types.Properties{}
	}
	maps.Copy(next, p)
	if reflect.DeepEqual(next, r.public) {
		return
	}
	r.public = next
	r.changed()
}

// clip truncates a type's text to a size that can be stored and shown.
func clip(text string) string {
	const maxBytes = 1024
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "?")
}

// PollLooksAlive turns LooksAlive polls off or on.
func (r *resource) PollLooksAlive(on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.looksOff = !on
	r.server.poller.plan(r, 0)
}

// Input returns the client's input to the last Online or Offline.
func (r *resource) Input() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.input
}

// Scope returns the scope for the resource's processes.
func (r *resource) Scope() types.Scope { return gatedScope{r.scope, r} }

// Register tells the guardian about an object, and returns once it is in the journal.
func (r *resource) Register(kind, value string) error {
	ctx, cancel := context.WithTimeout(context.Background(), orphanTime)
	defer cancel()
	return r.server.guardian.Call(ctx, guard.OpThing, guard.Thing{Resource: r.id, Kind: kind, Value: value}, nil)
}

// Environ returns the environment for the resource's processes: the host's own, plus the resource's
// secret variables, ID and name.
func (r *resource) Environ() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "PLUGIN_") || strings.HasPrefix(v, "CLUSD_") || strings.HasPrefix(v, "NOTIFY_SOCKET=")
	})
	return append(types.Override(env, r.spec.SecretVariables()...), "CLUSD_RESOURCE_ID="+r.id, "CLUSD_RESOURCE_NAME="+r.spec.Name)
}
