package resmon

import (
	"context"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protojson"

	"clusd/resmon/guard"
	"clusd/resmon/internal/seal"
	"clusd/resmon/pb"
	"clusd/resmon/types/stonith"
)

// encodeForJournal returns a configuration as the guardian stores it, with encrypted secrets.
func encodeForJournal(spec Resource) (json.RawMessage, error) {
	if stonith.IsType(spec.Type) {
		spec.Properties = nil // they hold passwords, and a device is stopped without them
	}
	sealed, err := seal.Secrets(spec)
	if err != nil {
		return nil, err
	}
	return protojson.Marshal(pb.FromResource(sealed))
}

// sealAdopted replaces the entries in which release 0.3.0 has left secrets in clear text. Call it
// before the first lease is sent: until then, a guardian that has stopped a resource accepts no entry.
func (m *Monitor) sealAdopted(ctx context.Context, g *guardian) error {
	entries, err := guard.ReadJournal(m.o.Dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		stored := &pb.Resource{}
		_ = protojson.Unmarshal(e.Resource, stored) // a corrupt entry has no configuration
		spec := pb.ToResource(stored)
		if !seal.Needed(&spec) {
			continue
		}
		if e.Resource, err = encodeForJournal(spec); err != nil {
			return err
		}
		if err = g.link.Call(ctx, guard.OpStart, e, nil); err != nil {
			return err
		}
	}
	return nil
}
