package registry

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/pb"
)

// counters reads the counters.
func (t tree) counters() (*pb.Counters, error) {
	n := &pb.Counters{}
	b, _, err := t.get([]byte{spaceCounters})
	if err == nil {
		err = proto.Unmarshal(b, n)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: counters: %w", dberr.ErrDamaged, err)
	}
	return n, nil
}

// ClusterTime returns the committed cluster time. It adds no precondition, and does not see the
// transaction's own AdvanceClusterTime.
func (tx *Tx) ClusterTime() (time.Duration, error) {
	n, err := tx.snapshot().counters()
	return time.Duration(n.GetTime()), err
}

// AdvanceClusterTime raises the cluster time to at least t when the update commits. t should come
// from DB.ClusterNow, and the update should use RequireTerm.
func (tx *Tx) AdvanceClusterTime(t time.Duration) error {
	return tx.add(&pb.Op{Kind: pb.OpKind_OP_CLUSTER_TIME, Time: int64(t)})
}

// comparisonPeriod is the least cluster time between two comparison points. The leader of an idle
// cluster advances the cluster time only every clusterTimeEvery.
const comparisonPeriod = 10 * time.Second

// ComparisonPoint reports whether the replicas compare their digests at an entry that advances the
// cluster time like this. It depends on the log alone, so all replicas choose the same entries.
func ComparisonPoint(before, after time.Duration) bool {
	return before/comparisonPeriod != after/comparisonPeriod
}
