package plugin

import (
	"context"
	"errors"
	"fmt"
	"os"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// This file handles a program that is removed or replaced while its resource is online. The process
// that runs is then the only one that is known to be able to stop the resource.

// versionOf identifies the version of a file. It returns "" for a missing one.
func versionOf(file string) string {
	s, err := os.Stat(file)
	if err != nil {
		return ""
	}
	return fmt.Sprint(s.Size(), s.ModTime().UnixNano(), s.Mode())
}

// confirmStop follows a successful stop. If the file of the process has changed, a new process may
// be unable to answer Active. So the one that has stopped the resource is asked before it is
// killed.
func (i *instance) confirmStop(ctx context.Context, p *program) {
	if i.info.Contained || versionOf(i.file) == p.version {
		return
	}
	r, err := p.call(ctx, pb.TypeCall_ACTIVE, nil)
	i.confirmed.Store(err == nil && !r.GetActive())
}

// reportChange reports a new version of the file that could not take the place of the process p.
func (i *instance) reportChange(ctx context.Context, p *program) {
	now := versionOf(i.file)
	if i.judged.Swap(now) == now {
		return
	}
	var trouble types.Trouble
	if now != p.version {
		trouble = i.judgeFile(ctx)
	}
	if ctx.Err() != nil { // the next poll tries again
		i.judged.Store(p.version)
		return
	}
	types.SetTrouble(i.env, "program", trouble)
}

// judgeFile returns the trouble that the present file of the type causes, if any.
func (i *instance) judgeFile(ctx context.Context) types.Trouble {
	var kind types.Kind
	info, err := os.Stat(i.file)
	if err == nil {
		kind, _, err = describe(ctx, executable{i.file, info})
	}
	switch {
	case errors.Is(err, os.ErrNotExist) && info == nil:
		return types.Trouble{Kind: types.InDanger, Text: "the program of its type, " + i.file + ", is missing", Advice: restoreAdvice}
	case err != nil:
		return types.Trouble{Kind: types.InDanger, Text: "the program of its type, " + i.file + ", no longer works: " + err.Error(), Advice: restoreAdvice}
	case kind.Contained && !i.info.Contained:
		return types.Trouble{
			Kind: types.InDanger, Text: "the new version of its type is contained, so a forced stop would leave the state of the old one behind",
			Advice: "restart the resource",
		}
	}
	return types.Trouble{}
}

const restoreAdvice = "restore the program on that node, or take the resource offline while its process still runs"
