package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"clusd/internal/api/reason"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// Names and prefixes of the volatile records. The engine owns all names under "f/".
const (
	prefix           = "f/"
	planRecord       = prefix + "plan"
	groupsAt         = prefix + "g/" // live state, by object
	resourcesAt      = prefix + "r/"
	nodesAt          = prefix + "n/"
	clonesAt         = prefix + "c/"
	attributesAt     = prefix + "t/" // node attributes, by incarnation
	statusAt         = prefix + "s/" // resource status, written by the node that runs it
	actionsAt        = prefix + "a/" // one per resource; node/incarnation are in it
	requestsAt       = prefix + "q/" // by incarnation and number
	repliesAt        = prefix + "p/" // by incarnation and number
	eventsAt         = prefix + "e/" // reports, by incarnation and number
	controlsAt       = prefix + "x/" // control codes to hosts, by owner
	answersAt        = prefix + "y/" // their answers, by incarnation and number
	fencesAt         = prefix + "k/" // by node and incarnation
	historyAt        = prefix + "h/" // by slot
	overflowAt       = prefix + "o/" // the parts of a large plan that are not unpacked yet
	seenAt           = prefix + "u/" // the last stepped report, by node
	observedAt       = prefix + "j/" // reports for the event log, by node and time
	linkFaultsRecord = prefix + "w"  // the interfaces and networks that were last observed as faulty
	haltRecord       = prefix + "z"  // the incarnations that must exit after a cluster shutdown
	historySlots     = 1024
)

func groupRecord(id string) string    { return groupsAt + id }
func resourceRecord(id string) string { return resourcesAt + id }
func statusRecord(id string) string   { return statusAt + id }
func actionRecord(id string) string   { return actionsAt + id }
func nodeRecord(id uint32) string     { return nodesAt + strconv.FormatUint(uint64(id), 10) }
func fenceRecord(p failover.Place) string {
	return fmt.Sprintf("%s%d/%d", fencesAt, p.Node, p.Incarnation)
}

func controlRecord(node uint32, id string) string {
	return fmt.Sprintf("%s%d/%s", controlsAt, node, id)
}
func historyRecord(n uint64) string { return fmt.Sprintf("%s%04d", historyAt, n%historySlots) }

// numbered returns a record name for an incarnation. The names sort by number.
func numbered(at string, incarnation, number uint64) string {
	return fmt.Sprintf("%s%016x/%08x", at, incarnation, number)
}

// incarnationOf returns the incarnation in a name built by numbered.
func incarnationOf(name, at string) uint64 {
	first, _, _ := strings.Cut(strings.TrimPrefix(name, at), "/")
	n, err := strconv.ParseUint(first, 16, 64)
	if err != nil {
		return 0
	}
	return n
}

// plan is the record that every plan writes. It holds the version and the cluster-wide state.
type plan struct {
	Version uint64               `json:"version"`
	Now     time.Duration        `json:"now"`
	Cluster failover.ClusterLive `json:"cluster"`
	History uint64               `json:"history"` // number of the next entry
	Seen    map[uint32]seen      `json:"seen"`    // by node; see seen.go

	Overflow int `json:"overflow,omitempty"` // number of records under overflowAt
}

// reply is the answer to a request.
type reply struct {
	Code uint32 `json:"code"`

	// The reason of a refusal. A leader of an older release sends none.
	Text string      `json:"text,omitempty"`
	Next reason.Step `json:"next,omitzero"`
}

// replyOf returns the record for an ActionReply.
func replyOf(a *failover.Action) reply {
	if a.Code == failover.CodeOK || a.Code == failover.CodeIOPending {
		return reply{Code: a.Code}
	}
	return reply{a.Code, a.Reason.Rule, a.Next}
}

// report is an event of a node: a result or a change of health.
type report struct {
	Number uint64         `json:"number"` // from 1, within the incarnation
	Event  failover.Event `json:"event"`
}

// view decodes a record, and makes the transaction conflict if the record changes. It returns nil
// if the record is absent.
func view[T any](tx *registry.Tx, name string) (*T, error) {
	if err := tx.GuardVolatile(name); err != nil {
		return nil, err
	}
	return peek[T](tx, name)
}

// peek is like view, without the conflict check.
func peek[T any](tx *registry.Tx, name string) (*T, error) {
	data, err := tx.Volatile(name)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	v := new(T)
	return v, decode(name, data, v)
}

func decode(name string, data []byte, v any) error {
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("volatile record %s: %w", name, err)
	}
	return nil
}

// put writes a record as JSON.
func put(tx *registry.Tx, name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("volatile record %s: %w", name, err)
	}
	return tx.SetVolatile(name, data)
}
