package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/fileserver"
	"clusd/internal/api/health"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/role"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const fileServerHelp = `Create, list and remove SMB file servers, and manage their users.

A file server runs in a group. The commands of clusctl group move it, stop it and start it.`

const fileServerCreateHelp = `Create an address, a network name, a File Server and its first share, and wait until they are online.

The disk is a replicated disk, a Physical Disk resource, or a shared device with a file system. The server joins the group ` +
	`of its disk. With a device, or a disk of Available Storage, it gets the new group NAME. The share is a directory of the ` +
	`same name at the top of the disk.

Each possible owner is checked before anything changes. A server that then fails to start stays, so that you can repair it.`

func (a *app) fileServerCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "fileserver", Short: "Create, list and remove SMB file servers, and manage their users", Long: fileServerHelp,
		Args: noArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.fileServerCreateCommand(), a.fileServerUserCommand(), a.fileServerJoinCommand())
	cmd.AddCommand(a.fileServerObjectCommands()...)
	return cmd
}

func (a *app) fileServerCreateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME --disk DISK --address ADDRESS --share SHARE", Short: "Create a file server with its first share, and print its path",
		Long: fileServerCreateHelp, Args: takes("NAME"), ValidArgsFunction: cobra.NoFileCompletions,
	}
	var req fileserver.CreateRequest
	flags := cmd.Flags()
	flags.StringVar(&req.Disk, "disk", "", "a replicated disk, a Physical Disk resource, or a shared device")
	flags.StringVar(&req.Address, "address", "", "the address of the server, such as 192.0.2.80/24")
	flags.StringVar(&req.Share, "share", "", "the name of the first share")
	flags.StringVar(&req.Mount, "mount", "", "where to mount a disk that has no Physical Disk yet (default: /srv/NAME in lower case)")
	limit := flags.Duration("wait-timeout", 5*time.Minute, "maximum time to wait")
	dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if req.Name = args[0]; req.Disk == "" || req.Address == "" || req.Share == "" {
			return exit.Usagef("fileserver create takes --disk, --address and --share; see %s --help", cmd.CommandPath())
		}
		b, err := role.NewFileServer(req)
		if err != nil {
			return err
		}
		err = a.change(cmd, "", described("would create file server "+req.Name, b.BuildAndStart))
		if printWarnings(cmd, b.Warnings()); err != nil || isSet(cmd, "dry-run") {
			return err
		}
		created := b.Created()
		if err = a.wait(cmd.Context(), client.Resources, created.Share, newWaiter(&verb{goal: health.GoalOnline}, *limit)); err != nil {
			return fmt.Errorf("the file server %q was created, but does not serve: %w", req.Name, err)
		}
		result := &document{created, created.Name, func(s *screen, _ bool) { printFileServer(s, &created) }}
		return result.print(a.screen(cmd), a.format)
	}
	return cmd
}

func printFileServer(out io.Writer, c *fileserver.Created) {
	fmt.Fprintln(out, printable.String(fmt.Sprintf("%s serves %s, in group %q", c.Path, c.Directory, c.Group)))
	fmt.Fprintf(out, "Next, add a user: clusctl fileserver user add %s USER\n", printable.String(reason.ShellQuote(c.Name)))
}
