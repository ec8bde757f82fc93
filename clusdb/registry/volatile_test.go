package registry

import (
	"testing"

	"clusd/clusdb/pb"
)

// A command that an older node may apply keeps that node's limit, or the replicas would differ.
func TestVolatileLimitByVersion(t *testing.T) {
	t.Parallel()
	for version, want := range map[uint32]pb.Code{LargeClusterVersion - 1: pb.Code_CODE_TOO_LARGE, LargeClusterVersion: pb.Code_CODE_OK} {
		b := newBench(t)
		b.a.counters.Volatiles = MaxVolatiles
		add := &pb.Op{Kind: pb.OpKind_OP_SET_VOLATILE, Name: []byte("a"), Data: []byte{1}}
		outs, _, err := b.apply(encoded(t, &pb.Command{Version: version, Ops: []*pb.Op{add}}))
		if err != nil || len(outs) != 1 || outs[0].Result.Code != want {
			t.Errorf("version %d: outcomes %+v, error %v", version, outs, err)
		}
	}
}
