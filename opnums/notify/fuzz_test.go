package notify

import (
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/internal/regbatch"
	"clusd/opnums/property"
)

// FuzzChange builds changes from arbitrary bytes. The mirror must survive any registry contents and
// volatile records, and must produce the same events twice.
func FuzzChange(f *testing.F) {
	all, err := property.Load()
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte("\x01\x00Groups\x00"), "f/g/x", []byte(`{"state":1}`))
	f.Add([]byte("\x01\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a"), batchRecord+"/0", encoded(batchNote{Commands: regbatch.AppendBatch(nil, []regbatch.BatchCommand{{Type: regbatch.BatchSetValue, Name: "x"}})}))
	f.Fuzz(func(t *testing.T, ops []byte, name string, data []byte) {
		a, b := newMirror(all), newMirror(all)
		for len(ops) > 0 {
			c := &registry.Change{Index: uint64(len(ops))}
			c.Ops, ops = fuzzOps(ops, name, data)
			x, bx := a.apply(c)
			y, _ := b.apply(c)
			if len(x) != len(y) {
				t.Fatalf("%d events, then %d", len(x), len(y))
			}
			for i := range x {
				if x[i].String() != y[i].String() {
					t.Fatalf("%v, then %v", x[i], y[i])
				}
			}
			if bx != nil {
				for _, base := range []string{"", bx.path, name} {
					bx.seenFrom(base)
				}
			}
		}
	})
}

// fuzzOps decodes up to four operations from bytes: kind, key, depth and name.
func fuzzOps(b []byte, name string, data []byte) (list []registry.ChangeOp, rest []byte) {
	names := []string{
		schema.KeyGroups, schema.KeyResources, schema.KeyNodes, schema.KeyQuorum, schema.KeyParameters, schema.ValContains, schema.ValName,
		schema.ValDependencies, schema.ValQuorumResource, schema.ValPaused, "1", name,
	}
	for len(b) >= 4 && len(list) < 4 {
		at := names[int(b[3])%len(names)]
		o := registry.ChangeOp{
			Kind: registry.ChangeKind(b[0] % 12), Key: registry.KeyID(b[1]%8) + 1, Path: at, Node: uint32(b[2]), Incarnation: uint64(b[3]),
			Value: registry.Value{Name: at, Type: registry.ValueType(b[2] % 12), Data: data},
		}
		for i := range b[2] % 5 {
			o.Ancestors = append(o.Ancestors, registry.KeyID(i+1))
		}
		if o.Kind == registry.VolatileSet {
			o.Value.Name = name
		}
		list, b = append(list, o), b[4:]
	}
	if len(list) == 0 {
		return nil, nil
	}
	return list, b
}
