package notify

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/opnums/internal/regbatch"
)

// batchNote records the commands of a batch in its change. The operations alone are not enough,
// because a command without effect leaves none.
type batchNote struct {
	Path     string // the path of the batch's key
	Commands []byte // the modifying commands, without their data
}

// RecordBatch adds the commands of a batch on the key at path to the change of tx, so that the
// batch ports of every node can report them.
func RecordBatch(tx *registry.Tx, path string, commands []regbatch.BatchCommand) error {
	bare := slices.DeleteFunc(slices.Clone(commands), func(cmd regbatch.BatchCommand) bool { return cmd.Type >= regbatch.BatchControl })
	for i := range bare {
		bare[i].Data = nil
	}
	data, err := json.Marshal(batchNote{Path: path, Commands: regbatch.AppendBatch(nil, bare)})
	for i := 0; err == nil && len(data) > 0; i++ {
		size := min(len(data), registry.MaxVolatileSize)
		err = tx.SetVolatile(fmt.Sprintf("%s/%d", batchRecord, i), data[:size])
		data = data[size:]
	}
	return err
}

// batchEvent is a batch as batch ports report it ([MS-CMRP] 3.1.4.2.114). Ports share it, so it is
// immutable.
type batchEvent struct {
	index    uint64
	path     string
	commands []reportedCommand
	partial  bool // old values are missing, so ports report an error instead
}

// reportedCommand is a batch command with the key that it applied to.
type reportedCommand struct {
	regbatch.BatchCommand
	path string         // the key that it names, or that holds its value
	key  registry.KeyID // the ID of that key, if the command reveals a value
}

// readBatchNote rebuilds a batch from its batchNote and the operations of its change. Before each
// command that changes a value it inserts a command with the old value. It returns nil if data is
// invalid.
func readBatchNote(data []byte, c *registry.Change) *batchEvent {
	var n batchNote
	if json.Unmarshal(data, &n) != nil {
		return nil
	}
	bare, err := regbatch.ParseBatch(n.Commands)
	if err != nil {
		return nil
	}
	ev := &batchEvent{index: c.Index, path: n.Path, partial: c.Partial}
	ops := slices.DeleteFunc(slices.Clone(c.Ops), func(o registry.ChangeOp) bool {
		return o.Kind != registry.ValueSet && o.Kind != registry.ValueDeleted || isTouch(&o)
	})
	path := n.Path
	for _, cmd := range bare {
		var want registry.ChangeKind
		switch cmd.Type { //nolint:exhaustive // an executed batch has no other commands
		case regbatch.BatchCreateKey, regbatch.BatchDeleteKey:
			path = strings.Trim(n.Path+`\`+cmd.Name, `\`)
		case regbatch.BatchSetValue:
			want = registry.ValueSet
		case regbatch.BatchDeleteValue:
			want = registry.ValueDeleted
		}
		told := reportedCommand{BatchCommand: cmd, path: path}
		if len(ops) > 0 && ops[0].Kind == want && registry.SameName(ops[0].Path, path) && registry.SameName(ops[0].Value.Name, cmd.Name) {
			told.key, told.Data = ops[0].Key, ops[0].Value.Data
			if old := ops[0].Old; old != nil {
				was := regbatch.BatchCommand{Type: regbatch.BatchValueDeleted, ValueType: uint32(old.Type), Name: cmd.Name, Data: old.Data}
				ev.commands = append(ev.commands, reportedCommand{was, path, told.key})
			}
			ops = ops[1:]
		}
		ev.commands = append(ev.commands, told)
	}
	return ev
}

// seenFrom returns the part of a batch that affects the subtree at base, with names relative to
// base, and the keys whose values it reveals.
func (b *batchEvent) seenFrom(base string) (data []byte, keys []registry.KeyID, ok bool) {
	var commands []regbatch.BatchCommand
	begin, ok := within(b.path, base)
	if begin != "" {
		commands = append(commands, regbatch.BatchCommand{Type: regbatch.BatchCreateKey, Name: begin})
	}
	for _, c := range b.commands {
		name, in := within(c.path, base)
		if !in && c.Type == regbatch.BatchDeleteKey {
			_, in = within(base, c.path) // deleting an ancestor deletes base too
		}
		if !in {
			continue
		}
		if c.Type == regbatch.BatchCreateKey || c.Type == regbatch.BatchDeleteKey {
			c.Name = name
		}
		if c.key != 0 && !slices.Contains(keys, c.key) {
			keys = append(keys, c.key)
		}
		commands, ok = append(commands, c.BatchCommand), true
	}
	return regbatch.AppendBatch(nil, commands), keys, ok
}

// within returns path relative to base, if path is base or lies below it.
func within(path, base string) (rest string, ok bool) {
	for base != "" {
		var name, want string
		name, path, _ = strings.Cut(path, `\`)
		want, base, _ = strings.Cut(base, `\`)
		if !registry.SameName(name, want) {
			return "", false
		}
	}
	return path, true
}
