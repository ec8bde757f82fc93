package node

import (
	"bytes"
	"compress/flate"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/internal/api/control"
	"clusd/internal/cluster/validate/probe"
)

// maxPeerLog bounds the log of another node after decompression. A node keeps 4 MiB.
const maxPeerLog = 16 << 20

// peerLog fetches the log of another node, for a client that can reach only this one.
func (a *queryEngine) peerLog(ctx context.Context, q control.LogQuestion) ([]byte, error) {
	var nodes []schema.Node
	if err := a.db.Local(func(tx *registry.Tx) (err error) { nodes, err = schema.Nodes(tx); return err }); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(nodes, func(n schema.Node) bool { return strings.EqualFold(n.Name, q.Node) })
	if i < 0 {
		return nil, fmt.Errorf("%w: no node is named %q", engine.ErrQuestion, q.Node)
	}
	question, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	packed, err := a.db.AskNode(ctx, nodes[i].ID, question)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), maxPeerLog))
}

// logServer answers peerLog, and passes other questions to next. It compresses the log, because an
// answer between nodes has at most 1 MiB.
func (a *queryEngine) logServer(next probe.Handler) probe.Handler {
	return func(ctx context.Context, question []byte) ([]byte, error) {
		var q control.LogQuestion
		if json.Unmarshal(question, &q) != nil || q.Kind != control.AskLog {
			return next(ctx, question)
		}
		text, err := a.ownLog(q.Minutes)
		if err != nil {
			return nil, err
		}
		var packed bytes.Buffer
		w, err := flate.NewWriter(&packed, flate.BestSpeed)
		if err != nil {
			return nil, err
		}
		_, err = w.Write(text)
		err = errors.Join(err, w.Close())
		return packed.Bytes(), err
	}
}
