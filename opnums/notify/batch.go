package notify

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb"
	"clusd/opnums/internal/regbatch"
)

// batchNote tells, beside the operations of a batch, what its commands were: those that had nothing to do left no operation.
type batchNote struct {
	Path     string // of the key of the batch
	Commands []byte // the batch without data, and without what changes nothing
}

// RecordBatch adds the commands of a batch on the key at path to the change of tx, so that the
// batch ports of every node can report them.
func RecordBatch(tx *clusdb.Tx, path string, commands []regbatch.BatchCommand) error {
	bare := slices.DeleteFunc(slices.Clone(commands), func(cmd regbatch.BatchCommand) bool { return cmd.Type >= regbatch.BatchControl })
	for i := range bare {
		bare[i].Data = nil
	}
	data, err := json.Marshal(batchNote{Path: path, Commands: regbatch.AppendBatch(nil, bare)})
	for i := 0; err == nil && len(data) > 0; i++ {
		size := min(len(data), clusdb.MaxVolatileSize)
		err = tx.SetVolatile(fmt.Sprintf("%s/%d", batchRecord, i), data[:size])
		data = data[size:]
	}
	return err
}

// batchEvent is a batch as batch ports tell it ([MS-CMRP] 3.1.4.2.114). It is shared by ports: nobody changes it.
type batchEvent struct {
	index    uint64
	path     string
	commands []reportedCommand
	partial  bool // it lacks old values: who would be told gets an error instead
}

// toldCommand is a command of a batch with what it was for.
type reportedCommand struct {
	regbatch.BatchCommand
	path string       // of the key that it names, or whose value
	key  clusdb.KeyID // that key, if the command tells what a value is or was
}

// readBatchNote puts the data of a change's operations into its batch, and before each command that changes a value the one that
// says what the value was. It gives nil for what is no note.
func readBatchNote(data []byte, c *clusdb.Change) *batchEvent {
	var n batchNote
	if json.Unmarshal(data, &n) != nil {
		return nil
	}
	bare, err := regbatch.ParseBatch(n.Commands)
	if err != nil {
		return nil
	}
	ev := &batchEvent{index: c.Index, path: n.Path, partial: c.Partial}
	ops := slices.DeleteFunc(slices.Clone(c.Ops), func(o clusdb.ChangeOp) bool {
		return o.Kind != clusdb.ValueSet && o.Kind != clusdb.ValueDeleted || isTouch(&o)
	})
	path := n.Path
	for _, cmd := range bare {
		var want clusdb.ChangeKind
		switch cmd.Type { //nolint:exhaustive // a batch that was executed has no others
		case regbatch.BatchCreateKey, regbatch.BatchDeleteKey:
			path = strings.Trim(n.Path+`\`+cmd.Name, `\`)
		case regbatch.BatchSetValue:
			want = clusdb.ValueSet
		case regbatch.BatchDeleteValue:
			want = clusdb.ValueDeleted
		}
		told := reportedCommand{BatchCommand: cmd, path: path}
		if len(ops) > 0 && ops[0].Kind == want && clusdb.SameName(ops[0].Path, path) && clusdb.SameName(ops[0].Value.Name, cmd.Name) {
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

// seenFrom gives what a batch did to the key at a path and below it, with names relative to that, and the keys whose values it tells.
func (b *batchEvent) seenFrom(base string) (data []byte, keys []clusdb.KeyID, ok bool) {
	var commands []regbatch.BatchCommand
	begin, ok := within(b.path, base)
	if begin != "" {
		commands = append(commands, regbatch.BatchCommand{Type: regbatch.BatchCreateKey, Name: begin})
	}
	for _, c := range b.commands {
		name, in := within(c.path, base)
		if !in && c.Type == regbatch.BatchDeleteKey {
			_, in = within(base, c.path) // with all that is below it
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

// within gives what is left of a path below a base, if it is the base or below it.
func within(path, base string) (rest string, ok bool) {
	for base != "" {
		var name, want string
		name, path, _ = strings.Cut(path, `\`)
		want, base, _ = strings.Cut(base, `\`)
		if !clusdb.SameName(name, want) {
			return "", false
		}
	}
	return path, true
}
