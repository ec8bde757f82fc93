package mutants

import "clusd/opnums/wire"

func keyMutants() []Mutant {
	return []Mutant{
		codes[wire.OpenKeyIn](2, 5),
		codes[wire.EnumValueIn](259, 2),
		codes[wire.DeleteKeyIn](5, 0),
		codes[wire.QueryValueIn](234, 0),
		codes[wire.CreateKeyIn](1338, 87),
		codes[wire.ExecuteBatchIn](87, 0),
		ignores[wire.DeleteValueIn](),
		ignores[wire.ExecuteBatchIn](),
		onRequest("the type is not kept", func(in *wire.SetValueIn) { in.Type = 1 }),
		onRequest("a byte is not kept", func(in *wire.SetValueIn) {
			if in.DataSize > 0 {
				in.DataSize--
				in.Data = in.Data[:in.DataSize]
			}
		}),
		onRequest("from the second on", func(in *wire.EnumValueIn) { in.Index++ }),
		onResponse("needs a byte less", func(_ *wire.QueryValueIn, out *wire.QueryValueOut) { out.Required-- }),
		onResponse("counts the terminator", func(_ *wire.QueryInfoKeyIn, out *wire.QueryInfoKeyOut) { out.MaxSubKeyLen++ }),
		onResponse("counts bytes for letters", func(_ *wire.QueryInfoKeyIn, out *wire.QueryInfoKeyOut) { out.MaxValueNameLen *= 2 }),
		onResponse("always new", func(_ *wire.CreateKeyIn, out *wire.CreateKeyOut) { out.Disposition = 1 }),
		onResponse("never changed", func(_ *wire.EnumKeyIn, out *wire.EnumKeyOut) { out.LastWriteTime = wire.FileTime{} }),
		onResponse("the last bytes are missing", func(_ *wire.GetBatchNotificationIn, out *wire.GetBatchNotificationOut) {
			if out.DataSize > 4 {
				out.DataSize -= 4
				out.Data = out.Data[:out.DataSize]
			}
		}),
	}
}
