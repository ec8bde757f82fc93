package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/drbd"
	"clusd/internal/api/health"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

const diskReplicateHelp = `Create a disk that DRBD keeps on a blank device of each of two nodes, and bring it online.

Both nodes are checked before anything changes. The command makes the clone NAME, its role NAME-primary and, with --mount, ` +
	`the Physical Disk NAME-disk. It waits until the disk is usable. The disk can fail over once its first resync has ended.

--adopt keeps the data of a DRBD resource that is down, and finds its devices in DRBD's configuration. ` +
	`To take over the devices of a deleted clone, name them and give the clone's name to --adopt.`

const diskReplaceHelp = `Give up the copy of a replicated disk on one node, for a blank device on the same or another node.

The remaining copy must be current, and the node must not be the primary. It may be down or evicted. ` +
	`The disk stays online, and has one usable copy until the resync ends. The old device is not erased.

A device that holds the copy already only gives it another name, which is allowed on the primary too. ` +
	`The path that the copy has can be named again if its device looks blank, and clusd waits for the permission to overwrite it.`

// diskWaitTimeout is the default limit of the wait for a new disk, which has to be formatted.
const diskWaitTimeout = 10 * time.Minute

func (a *app) diskReplicateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "replicate NAME [NODE=DEVICE NODE=DEVICE]", Short: "Create a disk that is replicated between two nodes",
		Long: diskReplicateHelp, Args: takesName, ValidArgsFunction: cobra.NoFileCompletions,
	}
	var req drbd.CreateRequest
	flags, dry := cmd.Flags(), dryRun(cmd)
	flags.StringVar(&req.Group, "group", "", `the group that uses the disk; it is created if it is missing (default "NAME-primary")`)
	flags.StringVar(&req.MountPoint, "mount", "", "mount the disk at this directory")
	flags.StringVar(&req.FileSystem, "file-system", "", "ext4 (the default), xfs or none; with --adopt, what the disk has")
	flags.Uint32Var(&req.Port, "port", 0, fmt.Sprintf("the TCP port of the replication (default: the first free one from %d)", drbd.FirstPort))
	flags.StringSliceVar(&req.Addresses, "address", nil, "NODE=ADDRESS for the replication, once for each node (default: the nodes' own)")
	flags.StringVar(&req.Adopt, "adopt", "", "take over the data of the DRBD resource of this name")
	limit := flags.Duration("wait-timeout", diskWaitTimeout, "maximum time to wait")
	a.completeFlag(cmd, "group", client.Groups)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		req.Name, req.Devices = args[0], args[1:]
		if _, err := drbd.ParseDevices(req.Devices); err != nil && (req.Adopt == "" || len(req.Devices) > 0) {
			return exit.With(exit.Usage, err)
		}
		result := &drbd.CreateResult{Name: req.Name}
		err := a.change(cmd, "", described("would create replicated disk "+req.Name, diskSender(control.ReplicateDisk, req, &result)))
		if result.Warning != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning:", printable.String(result.Warning))
		}
		if err != nil || *dry {
			return err
		}
		if err = a.awaitDisk(cmd.Context(), &req, *limit); err != nil {
			return err
		}
		return newDiskDocument(result).print(a.screen(cmd), a.format)
	}
	return cmd
}

func newDiskDocument(r *drbd.CreateResult) *document {
	return &document{r, r.Name, func(s *screen, _ bool) {
		if r.Device != "" { // the response may have been lost
			s.sentence("Replicated disk %q of %s is online as %s in group %q.", r.Name, byteSize(int64(r.Size)), r.Device, r.Group)
			s.sentence("Its copies are %s, on TCP port %d.", strings.Join(r.Devices, " and "), r.Port)
		}
		s.sentence("It can fail over once both copies are current: see clusctl clone show %s", r.Name)
	}}
}

// diskSender returns a function that sends a request about a replicated disk, and is safe to retry.
func diskSender[Request, Reply any](code control.JSON[Request, Reply], request Request, out *Reply) func(*client.Client) error {
	lost := false
	return func(c *client.Client) error {
		err := ops.Call(c, code, request, out)
		switch {
		case lost && errors.Is(err, win32.ErrObjectAlreadyExists):
			return nil
		case errors.Is(err, win32.ErrInvalidParameter), errors.Is(err, win32.ErrInvalidName):
			return exit.With(exit.Usage, err)
		}
		lost = lost || ops.InDoubt(c, err)
		return ops.IfUnsupported(err, errors.New("the server lacks the type Replicated Disk, or this command for it: it needs a newer version of clusd"))
	}
}

// awaitDisk waits until a new disk has a primary, and is mounted if it is to be.
func (a *app) awaitDisk(ctx context.Context, req *drbd.CreateRequest, limit time.Duration) error {
	mount := newWaiter(&verb{goal: health.GoalOnline}, limit)
	if err := a.awaitClone(ctx, req.Name, limit, diskUsable); err != nil || req.MountPoint == "" {
		return err
	}
	return a.wait(ctx, client.Resources, drbd.MountName(req.Name), mount)
}

// diskUsable is the goal of a new disk. It does not include the first resync.
func diskUsable(c *clones.Clone) (health.Progress, clones.Failure) {
	broken := slices.ContainsFunc(c.Instances, func(i clones.Instance) bool { return i.Copy != nil && i.Copy.State == drbd.Broken })
	p := health.Progress{Goal: health.GoalOnline, State: clones.PartialOnline, Busy: !broken && !c.GivenUp(), Unasked: broken}
	if p.Busy && len(c.Promoted) > 0 {
		p.State = clones.Online
	}
	return p, clones.Failure{Text: fmt.Sprintf("replicated disk %q was created, but has not started: see clusctl clone show %[1]s", c.Name)}
}

func (a *app) diskReplaceCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "replace NAME OLD-NODE NODE=DEVICE", Short: "Replace one copy of a replicated disk, or name its device",
		Long: diskReplaceHelp, Args: takes("NAME", "OLD-NODE", "NODE=DEVICE"), ValidArgsFunction: a.completeClone,
	}
	address := cmd.Flags().String("address", "", "the new copy's address, if the disk has Addresses (default: that in the other copy's network)")
	dry := dryRun(cmd)
	yesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		req := drbd.ReplaceRequest{Name: args[0], Node: args[1], With: args[2], Address: *address}
		if _, err := drbd.ParsePlacement(req.With); err != nil {
			return exit.With(exit.Usage, err)
		}
		what := printable.String(fmt.Sprintf("the copy of %q on %s with %s", req.Name, req.Node, req.With))
		outcome := 0 // it stays so if the response is lost
		err := a.change(cmd, "Replace "+what+"?", described("would replace "+what, diskSender(control.ReplaceDiskCopy, req, &outcome)))
		if err != nil || *dry {
			return err
		}
		result := "replaced " + what
		switch outcome {
		case drbd.CopyReplaced:
			result += "; it is unusable until its resync ends"
		case drbd.CopyRenamed:
			result = printable.String(fmt.Sprintf("%s holds the copy of %q already, so only its name has changed", req.With, req.Name))
		}
		fmt.Fprintf(a.prose(cmd), "%s: see clusctl clone show %s\n", result, req.Name)
		return nil
	}
	return cmd
}
