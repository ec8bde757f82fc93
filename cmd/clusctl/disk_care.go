package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/drbd"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// This file has the commands that grow a replicated disk, and compare and repair its copies.

const diskGrowHelp = `Grow a replicated disk and its file system while it is in use.

First enlarge the devices on both nodes, for example with lvextend. Both nodes must be up. The command waits until the primary has grown. ` +
	`The disk can fail over again once the new part is resynced. The growth goes on if this command ends or a node fails. A disk cannot shrink.`

const diskCompareHelp = `Read both copies of a replicated disk in full, and compare them while the disk is in use.

Both copies must be current and connected. The command fails if they differ, or if one cannot be read. ` +
	`The comparison goes on if this command ends. The property CompareDays schedules regular ones.`

const diskRepairHelp = `Overwrite the blocks in which the copies of a replicated disk differ, with those of the copy on NODE.

A comparison finds such blocks, but not which copy is right. Unless NODE is the primary, the disk's group first moves there. ` +
	`The command waits until the copies are equal.`

// compareWaitTimeout is the default limit of the wait for work that may read a whole disk.
const compareWaitTimeout = 24 * time.Hour

// careFlags adds the flags of a command that waits by default.
func careFlags(cmd *cobra.Command, limit time.Duration) *verbFlags {
	f := &verbFlags{}
	cmd.Flags().BoolVar(&f.wait, "wait", true, "wait until the operation has finished")
	cmd.Flags().DurationVar(&f.limit, "wait-timeout", limit, "maximum time to wait")
	dryRun(cmd)
	return f
}

func (a *app) diskGrowCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "grow NAME", Short: "Grow a replicated disk and its file system",
		Long: diskGrowHelp, Args: takes("NAME"), ValidArgsFunction: a.completeClone,
	}
	size := cmd.Flags().String("size", "", "the new size, such as 2TiB (default: all that the smaller device holds)")
	f := careFlags(cmd, diskWaitTimeout)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		req := drbd.GrowRequest{Name: args[0]}
		if cmd.Flags().Changed("size") {
			if req.Size, err = humanize.ParseBytes(*size); err != nil || req.Size == 0 {
				return exit.Usagef("%q is not a size such as 500GiB or 2TiB", *size)
			}
		}
		result := &drbd.GrowResult{Name: req.Name}
		if err = a.change(cmd, "", described("", diskSender(control.GrowDisk, req, &result))); err != nil {
			return err
		}
		if isSet(cmd, "dry-run") {
			fmt.Fprintf(a.prose(cmd), "would grow replicated disk %q from %s to %s\n",
				req.Name, humanize.IBytes(result.PreviousSize), humanize.IBytes(result.Size))
			return nil
		}
		return a.awaitGrowth(cmd, f, result)
	}
	return cmd
}

// awaitGrowth prints the outcome of a growth. The result has no sizes if the response was lost.
func (a *app) awaitGrowth(cmd *cobra.Command, f *verbFlags, result *drbd.GrowResult) error {
	remark, err := a.awaitCare(cmd.Context(), result.Name, f.limit, func(c *clones.Clone) clones.CareOutcome {
		result.Size = max(result.Size, c.DiskSize())
		if !f.wait {
			return clones.CareOutcome{Ended: true, Text: "see clusctl clone show " + reason.ShellQuote(c.Name)}
		}
		return c.GrownTo(result.Size)
	})
	if err != nil {
		return err
	}
	return (&document{result, result.Name, func(s *screen, _ bool) {
		if remark != "" {
			s.sentence("Replicated disk %q is to have %s: %s.", result.Name, humanize.IBytes(result.Size), remark)
			return
		}
		s.sentence("Replicated disk %q has %s.", result.Name, humanize.IBytes(result.Size))
		s.sentence("It can fail over once both copies are current: see clusctl clone show %s", result.Name)
	}}).print(a.screen(cmd), a.format)
}

func (a *app) diskCompareCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "compare NAME", Short: "Compare the copies of a replicated disk",
		Long: diskCompareHelp, Args: takes("NAME"), ValidArgsFunction: a.completeClone,
	}
	f := careFlags(cmd, compareWaitTimeout)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name, comparison := args[0], &clones.Comparison{}
		order := diskSender(control.CompareDisk, name, &comparison.Number)
		err := a.change(cmd, "", described("would compare the copies of replicated disk "+name, order))
		if err != nil || isSet(cmd, "dry-run") {
			return err
		}
		if !f.wait {
			fmt.Fprintf(a.prose(cmd), "the copies of %q are being compared: see clusctl clone show %s\n", name, reason.ShellQuote(name))
			return nil
		}
		comparison.Ordered = time.Now()
		var differing uint64
		_, err = a.awaitCare(cmd.Context(), name, f.limit, func(c *clones.Clone) clones.CareOutcome {
			differing = c.DifferingBytes()
			return comparison.Observe(c, time.Now())
		})
		switch {
		case err != nil:
			return err
		case differing != 0:
			return exit.Errorf(exit.Failure, "the copies of %q differ in %s; with NODE as the copy to keep, run clusctl disk repair %s NODE",
				name, humanize.IBytes(differing), reason.ShellQuote(name))
		}
		fmt.Fprintf(a.prose(cmd), "the copies of %q are readable and equal\n", name)
		return nil
	}
	return cmd
}

func (a *app) diskRepairCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "repair NAME NODE", Short: "Make the copies of a replicated disk equal to the one on a node",
		Long: diskRepairHelp, Args: takes("NAME", "NODE"), ValidArgsFunction: a.completeClone,
	}
	f := careFlags(cmd, compareWaitTimeout)
	yesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		req := drbd.RepairRequest{Name: args[0], Node: args[1]}
		if ordered, err := a.orderRepair(cmd, req, f.limit); !ordered {
			return err
		}
		if !f.wait {
			fmt.Fprintf(a.prose(cmd), "the copies of %q are being repaired: see clusctl clone show %s\n", req.Name, reason.ShellQuote(req.Name))
			return nil
		}
		if _, err := a.awaitCare(cmd.Context(), req.Name, f.limit, (*clones.Clone).Repaired); err != nil {
			return err
		}
		fmt.Fprintf(a.prose(cmd), "both copies of %q have the data of %s\n", req.Name, printable.String(req.Node))
		return nil
	}
	return cmd
}

// orderRepair asks for confirmation, makes the node the primary, and sends the request.
func (a *app) orderRepair(cmd *cobra.Command, req drbd.RepairRequest, limit time.Duration) (ordered bool, _ error) {
	var role *clones.Member
	err := a.run(cmd.Context(), func(c *client.Client) error {
		disk, failed := ops.Clone(c, req.Name)
		if failed == nil {
			role, failed = disk.RoleToMoveForRepair(req.Node)
		}
		return failed
	})
	if err != nil {
		return false, err
	}
	what := fmt.Sprintf("overwrite the differing blocks of %q with those on %s", req.Name, req.Node)
	first, move := repairSender(req), moveVerb()
	if role != nil {
		what = fmt.Sprintf("move group %q to %s, and %s", role.Group, req.Node, what)
		first = func(c *client.Client) error { return moveGroupTo(c, &move, role.Group, req.Node) }
	}
	question := printable.String(strings.ToUpper(what[:1]) + what[1:] + "?")
	if proceed, refusal := a.preview(cmd, question, described("would "+what, first), nil); !proceed {
		return false, refusal
	}
	if role != nil {
		move.ask = ""
		err = a.doVerb(cmd, noun{class: client.Groups}, &move, &verbFlags{wait: true, limit: limit}, []string{role.Group, req.Node})
	}
	if err == nil {
		err = a.run(cmd.Context(), repairSender(req))
	}
	return err == nil, err
}

func moveGroupTo(c *client.Client, move *verb, group, node string) error {
	err := c.With(client.Groups, group, func(o *client.Object) error { return move.do(c, o, []string{node}) })
	if errors.Is(err, client.Pending) {
		return nil
	}
	return err
}

// repairSender returns a function that orders a repair, and is safe to retry. A repair that has
// begun leaves the copies in a state in which the server refuses another.
func repairSender(req drbd.RepairRequest) func(*client.Client) error {
	send, lost := diskSender(control.RepairDisk, req, new(int)), false
	return func(c *client.Client) error {
		err := send(c)
		if lost && errors.Is(err, win32.ErrInvalidState) {
			return nil
		}
		lost = lost || ops.InDoubt(c, err)
		return err
	}
}

// awaitCare polls a disk and prints each new step of its copies, until the work has ended. It returns
// the remark on a success.
func (a *app) awaitCare(ctx context.Context, name string, limit time.Duration, judge func(*clones.Clone) clones.CareOutcome) (string, error) {
	const interval = 250 * time.Millisecond
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	var steps []string
	var outcome clones.CareOutcome
	err := a.repeat(limited, interval, func(error) {}, func(c *client.Client) (bool, error) {
		disk, failed := ops.Clone(c, name)
		if failed != nil {
			return !client.Unready(failed), failed
		}
		outcome = judge(disk)
		now := disk.CopyWork()
		for _, step := range now {
			if !outcome.Ended && !slices.Contains(steps, step) {
				fmt.Fprintf(os.Stderr, "%6.1fs  %s\n", time.Since(began).Seconds(), printable.String(step))
			}
		}
		steps = now
		return outcome.Ended, nil
	})
	switch {
	case outcome.Failed:
		return "", exit.Errorf(exit.Failure, "%s", printable.String(outcome.Text))
	case outcome.Ended:
		return outcome.Text, nil
	case ctx.Err() != nil:
		return "", exit.Classify(ctx, ctx.Err())
	case limited.Err() == nil:
		return "", err
	}
	return "", exit.Errorf(exit.Timeout, "timed out, but the work on disk %q goes on: see clusctl clone show %s", name, reason.ShellQuote(name))
}
